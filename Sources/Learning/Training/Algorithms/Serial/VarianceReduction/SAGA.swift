// saga: SGD with a table of past gradients (section 6.6 of the book; Defazio et al. 2014). Runs either on workers that
// share one model, or on the thread of each rank.

internal import DataRows
package import Messaging
package import Platform

/// SAGA reduces the variance of SGD with a table of past gradients: x -= gamma (g_i(x) - t_i + mean of all t), then t_i
/// = g_i(x). The table t has the latest gradient of each row's loss, zero at first. The noise vanishes near the
/// optimum, so a constant step size converges.
///
/// The model must be linear, because the table then needs only one number for each row and output. Workers share
/// memory without a lock. With minibatches, `--partition`, `--collective` or a modelled clock, each has the table of
/// its own rows, and they sum their gradients by messages.
package struct SAGA: SharedAlgorithm, StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "saga", summary: "SGD corrected by a table of each row's latest gradient",
        section: "6.6; Defazio et al. 2014", options: VarianceReduction.options, batchSize: 1
    ).averaging(.terms).with(rule: "x -= gamma (g_i(x) - t_i + mean of all t); t_i = g_i(x), for the row i")
        .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    private let common: VarianceReduction
    private let rows: LinearRows

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        common = try VarianceReduction(run)
        rows = try LinearRows.of(run.problem, for: Self.facts.name, at: "\(Setting.algorithm)")
    }

    func stepFacts(workers: Int) throws(InputError) -> StepFacts { try common.stepFacts(workers: workers) }

    // MARK: In shared memory

    var sharesMemory: Bool? { common.sharesMemory }
    var triesWorkerCounts: Bool { true }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer {
        try VarianceReducedTrainer(run, rows, refresh: .inStep)
    }

    // MARK: By messages

    package func ranks(workers: Int) -> Int { common.reducer.ranks(workers: workers) }
    package var exchange: ExchangeShape { common.reducer.exchange }

    package struct State {
        let mean: any Reduction
        /// This worker's table of past derivatives; nil on a server.
        fileprivate let table: GradientTable?
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        let batchSize = common.plan.options.batchSize
        return try State(
            mean: common.reducer.makeReduction(for: worker),
            table: worker.isServer ? nil : GradientTable(rows, worker.sampler, batchSize: batchSize))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let share = common.reducer.share
        while let step = try worker.nextStep() {
            if let table = state.table {
                try worker.compute {
                    worker.x.withSpan { x in worker.gradient.withMutableSpan { table.gradient(at: x, into: &$0) } }
                }
            }
            worker.countPass()
            try state.mean.reduceGradient(worker, step, over: communicator)
            worker.descend(step.size, share: share)
        }
    }
}

/// The latest derivatives of the rows that one worker can draw, and the mean of their gradients.
private final class GradientTable: @unchecked Sendable {
    // Sendable: only the rank's thread uses it during a run.

    private let sampler: RowSampler
    private let reader: RowReader
    /// The number of rows in the table.
    private let count: Int
    /// The place of each row in the table. Rows get their places in the order of their first visits.
    private var places: [Int: Int] = [:]
    /// One derivative for each row and output. A row's gradient t_i is the row times these derivatives.
    private let table: AtomicDoubles
    /// The mean of all t_i.
    private let mean: AtomicDoubles
    /// The derivatives of the current minibatch.
    private let latest: AtomicDoubles

    init(_ rows: LinearRows, _ sampler: RowSampler, batchSize: Int) throws(InputError) {
        let count = sampler.drawsFromAllRows ? rows.count : sampler.partition.rowCount
        // A dictionary has up to three buckets for each entry.
        try MemoryCount.add(3 * MemoryLayout<(Int, Int)>.stride, times: count)
        self.sampler = sampler
        self.count = count
        reader = try RowReader(rows)
        table = try AtomicDoubles(count: count.multiplied(by: rows.outputs))
        mean = try AtomicDoubles(count: rows.columns * rows.outputs)
        latest = try AtomicDoubles(count: batchSize.multiplied(by: rows.outputs))
    }

    /// Writes the variance-reduced gradient of the next minibatch to `g`, and stores the derivatives of its rows in the
    /// table. Returns whether they are finite.
    func gradient(at x: Span<Float>, into g: inout MutableSpan<Float>) -> Bool {
        sampler.advance()
        let chosen = sampler.chosen
        let outputs = reader.rows.outputs
        let weight = sampler.weight  // N times this worker's share of the rows
        reader.writePenalty(at: x, to: &g)
        for j in g.indices { g[j] += Float(weight * mean[j]) }
        for (i, index) in chosen.enumerated() {
            let row = reader.load(index)
            let first = place(of: index) * outputs
            guard reader.differentiate(index, row, at: x) else { return false }
            for k in 0..<outputs {
                latest[i * outputs + k] = reader.outputs[k]
                let change = reader.outputs[k] - table[first + k]
                reader.add(weight * change / Double(chosen.count), times: row, output: k, to: &g)
            }
        }
        // Update the table in a second loop, because a minibatch can contain the same row twice.
        for (i, index) in chosen.enumerated() {
            let row = reader.load(index)
            let first = place(of: index) * outputs
            for k in 0..<outputs {
                let growth = table.replace(at: first + k, by: latest[i * outputs + k])
                let share = growth / Double(count)
                for n in 0..<row.count { mean[reader.rows.parameter(row.column(n), k)] += share * row.value(n) }
            }
        }
        return true
    }

    private func place(of row: Int) -> Int {
        if let place = places[row] { return place }
        let place = places.count
        precondition(place < count, "more than \(count) rows")
        places[row] = place
        return place
    }
}
