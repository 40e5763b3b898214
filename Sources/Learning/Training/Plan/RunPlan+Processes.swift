// Adapts the plan of a run to several processes: its checks, and the rows of each process. The coordinator's thread
// uses this code.

internal import DataRows
internal import Graphs
internal import Measurement
internal import Messaging
internal import Platform

extension RunPlan {
    /// Throws if the ranks of `algorithm` do not fit into the processes, or cannot train on a file for each process.
    func check(_ algorithm: any MessageAlgorithm, in layout: RankLayout) throws(InputError) {
        let count = algorithm.ranks(workers: workers)
        let name = options.algorithm.name
        if count > layout.capacity {
            let needed = layout.process(of: count - 1) + 1
            throw InputError(
                at: name,
                "needs \(count) ranks for \(workers) worker\(workers == 1 ? "" : "s"), but the processes have only "
                    + "\(layout.capacity); start \(needed) processes"
                    + (count > workers ? ", because a server is a rank, too" : ""))
        }
        guard options.attached.files != nil else { return }
        let readsOthers = (0..<count).contains { rank in
            algorithm.partitions(rank: rank, of: count, workers: workers).contains { $0 != rank }
        }
        if readsOthers || options.algorithm.facts.needsAllRows {
            throw InputError(at: name, "needs all rows in every process, so the name of the data cannot have %d")
        }
    }

    /// Returns the plan and the step size that all processes agree on. The processes' defaults can differ if each reads
    /// its own file. Throws if the processes have read different models, graphs or faults.
    func agreeing(on stepSize: StepSize) throws(InputError) -> (RunPlan, StepSize) {
        guard let group = options.clock.processes?.group else { return (self, stepSize) }
        try requireSame(try startParameters(), "other initial parameters", "\(Setting.modelIn)", in: group)
        try requireSame(try graphNumbers(), "other edges or weights", "the graph", in: group)
        try requireSame(options.faults.traceNumbers, "other absences", "the trace of \(Setting.faults)", in: group)
        let own = (step: stepSize.start ?? 0, epochs: options.epochsPerEvaluation)
        let all = try group.share(ControlMessage(own)).map { $0.first(type(of: own)) }
        var options = options
        var stepSize = stepSize
        stepSize.start = all.map(\.step).min()
        options.epochsPerEvaluation = all[0].epochs
        return (with(options), stepSize)
    }

    /// Throws on all processes unless `values` have the same checksum in all of them. They were read from `file`.
    private func requireSame(
        _ values: [some BitwiseCopyable], _ difference: String, _ file: String, in group: ProcessGroup
    ) throws(InputError) {
        let checksum = unsafe values.withUnsafeBytes { unsafe Checksum.of($0) }
        let all = try group.share(ControlMessage(checksum)).map { $0.first(UInt64.self) }
        if let other = all.firstIndex(where: { $0 != all[0] }) {
            throw InputError(
                at: "process \(other)", found: difference,
                expected: "those of process 0; is \(file) the same file everywhere?")
        }
    }

    /// The edges and weights of the algorithm's graph, as numbers to compare; empty unless it comes from a file.
    private func graphNumbers() throws(InputError) -> [Double] {
        guard let text = options.algorithm.values[GraphSettings.graphFacts.key],
            let choice = try? GraphChoice(parsing: text), choice.type is FileGraph.Type
        else { return [] }
        let graph = try choice.make(workers: workers, seed: options.seed)
        return (0..<workers).flatMap { rank -> [Double] in
            let targets: [Double] = graph.slots(of: rank, round: 0).map { Double($0 ?? -1) }
            return [Double(targets.count)] + targets + (graph.weights(of: rank, round: 0) ?? [])
        }
    }

    // MARK: A file for each process

    /// The sizes of the files of the processes that run workers; nil if all processes read the same file.
    private var usedFiles: ArraySlice<ProblemSummary.Rows>? {
        options.clock.processes.flatMap { options.attached.files?.prefix($0.process(of: workers - 1) + 1) }
    }

    /// The training rows of all processes together.
    var trainingRows: ProblemSummary.Rows {
        var all = problem.summary.train
        guard let usedFiles else { return all }
        (all.rows, all.nonzeros) = usedFiles.reduce((0, 0)) { ($0.0 + $1.rows, $0.1 + $1.nonzeros) }
        return all
    }

    /// M, the number of training rows of all processes together.
    var rowCount: Int { usedFiles == nil ? problem.rowCount : trainingRows.rows }

    /// Each process's share of the training rows. Processes that run no workers are omitted.
    var sharesOfFiles: [Double]? { usedFiles?.map { Double($0.rows) / Double(rowCount) } }

    /// The weight of a worker, which is N times its share of all rows. The workers of one process get equal shares of
    /// that process's file. Nil if all processes read the same file.
    func weightOfFile(worker: Int) -> Double? {
        guard let layout = options.clock.processes, let usedFiles else { return nil }
        let process = layout.process(of: worker)
        let share = Double(usedFiles[process].rows) / Double(rowCount)
        return share * Double(workers) / Double(layout.ranks(of: process, among: workers).count)
    }

    /// Creates the row sampler for a worker of this process, if each process has its own file. The workers of a process
    /// divide its file among themselves. Nil if all processes read the same file.
    func samplerOfOwnFile(worker: Int, beginsAnywhere: Bool) throws(InputError) -> RowSampler? {
        guard let layout = options.clock.processes, let weight = weightOfFile(worker: worker) else { return nil }
        let own = layout.ranks(among: workers)
        let process = layout.group.process
        let sampler = try RowSampler(
            options.order, rowCount: problem.rowCount, rank: worker - own.lowerBound, workers: own.count,
            seed: options.seed &+ UInt64(process) << 32, batchSize: options.batchSize, name: problem.summary.train.name,
            beginsAnywhere: beginsAnywhere)
        sampler.weightOfFile = weight
        return sampler.following(self)
    }

    // MARK: One file for all processes

    /// Whether this process frees the rows that its ranks do not visit. Process 0 needs all of them for evaluations.
    var releasesRows: Bool {
        options.attached.isOnlyRun && options.attached.files == nil && !options.clock.evaluatesHere
    }

    /// Frees the memory pages that hold no row of `samplers`. The freed rows must never be read again.
    func releaseRows(except samplers: [RowSampler]) {
        guard let release = capabilities.releaseRows, !samplers.contains(where: \.drawsFromAllRows) else { return }
        var isKept = [Bool](repeating: false, count: problem.rowCount)
        for sampler in samplers { for row in sampler.ownRows { isKept[row] = true } }
        var next = 0
        while let first = isKept[next...].firstIndex(of: false) {
            next = isKept[first...].firstIndex(of: true) ?? isKept.count
            release(first..<next)
        }
    }
}
