// Estimates which layouts of hogwild are worth a trial. The coordinator uses it.

internal import Datasets
internal import Kernels
internal import Measurement
internal import Platform

/// The layouts that are worth trying in a run.
struct LayoutChoice {
    /// The candidates besides `shared`; empty if there is nothing to choose.
    let candidates: [(layout: HogwildLayout, plan: ReplicaPlan)]
    /// Why these are the candidates.
    let reason: String?
}

extension LayoutChoice {
    /// `auto` only tries replicas that take at most this much memory, or as much as the rows.
    private static let mostBytes = 256 << 20
    /// Runs with an estimated duration below this many seconds would end before a trial does.
    static let shortestSeconds = 0.004
    /// `auto` tries no replicas if the estimated merge time exceeds this multiple of the training time.
    static let mostMerging = 3.0
    /// If two rows have fewer cache lines in common on average, workers rarely conflict, and replicas gain nothing.
    private static let fewestMeetings = 0.05

    init(
        _ layout: HogwildLayout, _ run: RunPlan, _ problem: any InPlaceProblem, workers: [Placement.Worker],
        caches: [[Int]]
    ) {
        func none(_ reason: String?) -> ([(layout: HogwildLayout, plan: ReplicaPlan)], String?) { ([], reason) }
        guard layout == .auto else {
            let plan = ReplicaPlan(layout, workers: workers, caches: caches)
            candidates = plan.replicas > 1 ? [(layout, plan)] : []
            reason = plan.replicas > 1 || layout == .shared ? nil : "all workers would share one replica"
            return
        }
        let meetings = problem.linesInCommon
        let shown = "\((meetings * 100).rounded() / 100)"
        let work = Double(run.options.epochs * problem.rowCount) * Self.rowSeconds(problem)
        let looksAtUpdates =
            switch run.options.staleness {
            case .exact, .sampled(every: _?): true
            case .off, .sampled: false
            }
        if workers.count == 1 {
            (candidates, reason) = none("there is one worker")
        } else if looksAtUpdates || run.options.needsStaleness {
            (candidates, reason) = none("staleness is measured on one model")
        } else if work < Self.shortestSeconds {
            (candidates, reason) = none("the run is shorter than a trial")
        } else if meetings < Self.fewestMeetings {
            (candidates, reason) = none("two rows share \(shown) cache lines on average, so workers rarely conflict")
        } else if case let rows = max(1, problem.rowCount / workers.count / MergePeriod.fewestMergesPerEpoch),
            Self.mergeSeconds(problem, rows: rows) > Self.mostMerging * Double(rows) * Self.rowSeconds(problem)
        {
            (candidates, reason) = none(
                "merging replicas of \(problem.parameterCount) parameters would take most of the time")
        } else {
            var found: [(layout: HogwildLayout, plan: ReplicaPlan)] = []
            let most = max(Self.mostBytes, 8 * problem.summary.train.nonzeros)
            for layout in [HogwildLayout.perNode, .perCache, .perCore] {
                let plan = ReplicaPlan(layout, workers: workers, caches: caches)
                let isNew = !found.contains { $0.plan == plan }
                if plan.replicas > 1 && isNew && plan.memoryBytes(parameters: problem.parameterCount) <= most {
                    found.append((layout, plan))
                }
            }
            candidates = found
            reason =
                found.isEmpty
                ? "replicas would take more memory than the rows"
                : "two rows share \(shown) cache lines on average"
        }
    }

    /// The estimated time per row, in seconds.
    static func rowSeconds(_ problem: any InPlaceProblem) -> Double { 2e-8 + 1.5e-9 * problem.parametersPerRow }

    /// The estimated time of a merge after `rows` rows, in seconds.
    static func mergeSeconds(_ problem: any InPlaceProblem, rows: Int) -> Double {
        let parameters = Double(problem.parameterCount)
        if problem.parameterCount < ReplicaCopy.longestWhole { return 2.5e-10 * parameters }
        let lines = parameters / Double(lineFloats)
        return 3e-10 * lines + 3e-8 * min(lines, Double(rows) * problem.parametersPerRow)
    }

    /// The last-level caches of this machine, if the layout depends on them.
    static func caches(for layout: HogwildLayout) throws(InputError) -> [[Int]] {
        switch layout {
        case .auto, .perCache, .perCore: try Topology.ofThisMachine().lastCaches
        case .shared, .perNode: []
        }
    }
}

extension SparseDataset {
    /// The size of the sample in which all pairs of rows are compared.
    private static var comparedRows: Int { 256 }

    /// The mean number of cache lines of the model that two rows have in common, over all pairs in a sample of rows spread over the data.
    var linesInCommon: Double {
        let count = min(rowCount, Self.comparedRows)
        guard count > 1 else { return 0 }
        var lines: [UInt32] = []
        for i in 0..<count {
            let row = i * rowCount / count
            var last = UInt32.max
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                let line = unsafe rows.indices[k] / UInt32(lineFloats)
                if line != last { lines.append(line) }
                last = line
            }
        }
        lines.sort()
        var pairs = 0.0
        var run = 0
        for (place, line) in lines.enumerated() {
            run = place > 0 && lines[place - 1] == line ? run + 1 : 0
            pairs += Double(run)
        }
        return 2 * pairs / Double(count * (count - 1))
    }
}
