// ad-psgd: asynchronous decentralized SGD (Lian et al. 2018). The thread of each worker runs this code.

internal import Collectives
internal import Graphs
internal import Kernels
package import Measurement
package import Messaging
package import Platform

/// Asynchronous decentralized SGD (AD-PSGD, Lian et al. 2018, Algorithm 1). Each worker repeats three steps without
/// waiting for others. It computes g = g_n(x_n). It sets both its model x_n and a random neighbour's x_j to
/// (x_n + x_j) / 2. Then it steps x_n = x_n - gamma g.
///
/// The neighbour keeps training meanwhile, so no worker waits for a slow one. Averaging is one atomic operation on both
/// vectors, so workers cannot deadlock on any graph. An update is one worker's step. Its tau is the number of updates of
/// all workers between its read and its step.
package struct ADPSGD: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "ad-psgd",
        summary: "dsgd with one random neighbour at a time, without waiting",
        section: "Lian et al. 2018", settings: [GraphSettings.graphFacts],
        options: [.batchSize, .partition, .clipGradient, .warmUp, .computeTrace, .stalenessOut, .updateLog, .clock],
        evaluates: .windows,
        isRacing: true
    ).with(rule: "g = g_n(x_n); x_n = x_j = (x_n + x_j) / 2 with a random neighbour j; x_n -= gamma g")

    private let graph: any Graph
    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        graph = try GraphSettings.connectedGraph(&settings, for: run).graph
        plan = run
        if run.options.keepsUpdateLog && run.options.clock.processes != nil {
            throw InputError(at: .updateLog, "needs tau, which ad-psgd does not count over MPI")
        }
    }

    package var stopLatency: UInt64? { nil }
    package var countsOwnSteps: Bool { true }
    /// In each step, a worker and a random neighbour send each other their models. The time that this takes has no
    /// closed form.
    package var exchange: ExchangeShape {
        var shape = ExchangeShape(
            name: "pairwise average", bytes: MemoryLayout<Float>.stride * plan.problem.parameterCount)
        shape.isAsynchronous = true
        return shape
    }

    /// How often others have averaged with a worker's model between its read and its step.
    package typealias Report = (updates: UInt64, sum: UInt64, max: UInt64)

    package func report(of state: State) -> Report? { state.missedAveragings }

    package func figures(from reports: [Report]) -> [AlgorithmFigure] {
        struct Averagings: Codable {
            let mean: Double
            let max: UInt64
        }
        let updates = reports.reduce(0) { $0 + $1.updates }
        guard updates > 0, let most = reports.map(\.max).max() else { return [] }
        let mean = Double(reports.reduce(0) { $0 + $1.sum }) / Double(updates)
        let text: FigureText =
            "missed averagings: others averaged with a worker's model \(.number(mean, digits: 3)) times between its read and its step, on average"
        return [AlgorithmFigure("missedAveragings", Averagings(mean: mean, max: most), text: text)]
    }

    /// The neighbour with which worker `rank` averages after computing its gradient number `step`. `neighbours` must
    /// not be empty.
    static func partner(of rank: Int, step: UInt64, among neighbours: [Int], seed: UInt64) -> Int {
        var stream = RandomStream(seed: seed, for: .gossipPartner, rank: UInt32(truncatingIfNeeded: rank), step: step)
        return neighbours[Int(stream.next(upperBound: UInt64(neighbours.count)))]
    }

    package struct State {
        /// Nil if gradients are dense.
        let sparse: (stepper: SparseStepper, gradient: SparseGradient, shape: GradientListShape)?
        var missedAveragings: Report = (0, 0, 0)
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        guard let problem = sparseRows else { return State(sparse: nil) }
        let stepper = try SparseStepper(problem, for: plan, rank: worker.rank, access: .locked, optimizer: nil)
        return State(sparse: (stepper, problem.makeGradient(), problem.listShape))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let rank = communicator.rank
        // A window is a vector that other ranks can read and change. Its version counts these changes.
        let own = communicator.window(.parameters, on: rank)
        // The graph may change from step to step, and repeats after `period` steps.
        let neighboursByRound = (0..<graph.period).map { graph.targets(of: rank, round: $0) }
        // Cache the neighbours' windows, because looking one up takes a lock that all workers share.
        var windows: [Int: Window] = [:]
        var stepNumber: UInt64 = 0
        while let step = try worker.nextStep() {
            let read = worker.noteRead()
            // The version that the step will find if no other worker changes this worker's model.
            var versionIfFresh = try state.computeGradient(of: worker, at: own)
            let neighbours = neighboursByRound[Int(stepNumber % UInt64(graph.period))]
            if !neighbours.isEmpty {
                let partner = Self.partner(of: rank, step: stepNumber, among: neighbours, seed: plan.options.seed)
                let other = windows[partner] ?? communicator.window(.parameters, on: partner)
                windows[partner] = other
                try other.average(with: own)
                worker.countPass()
                versionIfFresh += 1  // The worker's own averaging is not one that it has missed.
            }
            let version = try own.push(worker.gradient) { x, g in state.descend(x, step.size, along: g) }
            worker.countUpdate(after: read)
            state.note(missedAveragings: version - versionIfFresh)
            stepNumber += 1
        }
    }
}

extension ADPSGD: StoresGradients {
    var sparseRows: (any SparseRowProblem)? {
        // A trace times the whole gradient, of which a sparse one computes a part while it reads.
        plan.options.keepsComputeTrace ? nil : plan.steppedRows(spreadsPenalty: false)
    }
}

extension ADPSGD.State {
    /// Reads the worker's own model, and computes the gradient there. Returns the version that was read.
    fileprivate func computeGradient(of worker: RankWorker, at own: Window) throws -> UInt64 {
        guard let (stepper, gradient, shape) = sparse else {
            let version = try own.pull(into: worker.x)
            try worker.computeGradient()
            return version
        }
        gradient.begin(withNextRowsOf: worker.sampler)
        let version = try own.pull(floats: gradient.parameterCount(shape)) {
            unsafe stepper.read(gradient, at: atomics($0.floats.baseAddress!))
        }
        try worker.compute { stepper.finish(gradient) }
        return version
    }

    fileprivate mutating func note(missedAveragings count: UInt64) {
        missedAveragings.updates += 1
        missedAveragings.sum += count
        missedAveragings.max = max(missedAveragings.max, count)
    }

    fileprivate func descend(_ x: Vector, _ stepSize: Float, along gradient: Vector) {
        guard let sparse else { return x.descend(stepSize, along: gradient) }
        sparse.stepper.descend(x, along: sparse.gradient, stepSize)
    }
}
