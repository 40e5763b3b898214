// Chooses N, the number of workers, and says why. The main thread uses this code.

internal import Datasets
internal import Experiments
internal import Measurement
internal import Messaging
internal import Platform
internal import Preparation
internal import Reporting
internal import Training

/// The default number of workers of `train`.
package struct WorkerCount {
    /// The usual upper limit of the default N. More workers make fewer or staler updates from the same rows, so without
    /// a limit a larger machine would train a worse model.
    package static let usual = 8

    var count: Int
    /// Why this count was chosen; nil if the user gave it, or if another line of the output explains it.
    var reason: String?

    /// The default counts of `staleness`: 1, 2, the other powers of two below the number of cores, and all cores.
    package static func doubling(upTo cores: Int) -> [Int] {
        Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < max(2, cores) }) + [max(2, cores)]
    }
}

extension VariantData {
    /// The number of CPUs that the placement selects, by a list or by a distance; nil if it may use all CPUs.
    private var listedCPUs: Int? {
        request.placement.selectsCPUs ? request.placement.defaultWorkerCount(on: machine) : nil
    }

    /// The number of cores that the workers can use. In virtual time it is fixed, so that all machines get the same
    /// result.
    var cores: Int { listedCPUs ?? (request.clock == .virtual ? WorkerCount.usual : coresOfDefaults) }

    /// False if the defaults follow a resumed record from a machine with another number of cores.
    var hasCoresOfThisMachine: Bool { coresOfDefaults == machine.defaultWorkerCount }

    /// Returns `most`, or a smaller worker count if there are too few rows to give each worker a minibatch.
    private func limitedByRows(_ most: Int) -> Int {
        var defaults = request.defaults(on: kind)
        if let rows = automatic?.globalBatchSize { defaults.batchSize = request.batchSize ?? max(1, rows / most) }
        return defaults.workers(of: algorithms, rows: rows.rowCount, most: most)
    }

    /// The largest worker count that a timing trial may choose for a shared-memory algorithm. Nil if the count is not
    /// chosen by a trial.
    var coresForWorkerTrial: Int? {
        let isCountOpen = request.workers == nil && listedCPUs == nil && groups == nil
        let isNativeTraining = request.purpose == .training && request.clock == .native
        let dependsOnCount =
            request.requestsStalenessRecording || request.hasStragglers || request.usesTheoreticalStepSize
        guard isCountOpen, isNativeTraining, !dependsOnCount else { return nil }
        return limitedByRows(request.problem == nil ? cores : min(cores, WorkerCount.usual))
    }

    /// The default N, with the reason for it. The first rule that applies decides.
    private func preferredWorkerCount() throws -> WorkerCount {
        if let listedCPUs { return WorkerCount(count: listedCPUs, reason: "one for each CPU of the placement") }
        var preferred = WorkerCount(
            count: cores, reason: hasCoresOfThisMachine ? "one for each core" : "as in the record")
        if request.ranksOfNetwork > min(cores, WorkerCount.usual) {
            return WorkerCount(count: request.ranksOfNetwork, reason: "the ranks that the network names")
        } else if request.clock == .virtual {
            preferred.reason = "the default on the virtual clock"
        } else if algorithms.allSatisfy(\.facts.isSerial) {
            // A serial algorithm trains on one thread. The other workers only evaluate.
            return WorkerCount(count: machine.threads(evaluating: rows.problem))
        } else if !needsSeveralWorkers, let count = automatic?.workers(cores: cores, batchSize: request.batchSize) {
            let rows = request.batchSize.map { $0 * count } ?? automatic?.globalBatchSize ?? 0
            return WorkerCount(count: count, reason: "enough for updates of \(Quantity.plural(rows, "row"))")
        } else if cores > WorkerCount.usual, !mayUseAllCores {
            preferred = WorkerCount(count: WorkerCount.usual, reason: "because more may learn less per epoch")
        }
        let fitting = limitedByRows(preferred.count)
        return fitting < preferred.count
            ? WorkerCount(count: fitting, reason: "because there are too few rows for \(preferred.count)") : preferred
    }

    /// Whether the default N may exceed `WorkerCount.usual`: for a built-in model that is updated in shared memory.
    private var mayUseAllCores: Bool {
        request.problem == nil && algorithms.allSatisfy { $0.worksOnlyInPlace || $0.facts.isSerial }
    }

    /// Whether the user gave a setting that would have no effect with a single worker.
    private var needsSeveralWorkers: Bool {
        let exchange = request.commonOptions.exchange
        return request.clock != .native || request.data.partition != nil || exchange.collective != nil
            || exchange.attack != nil || request.hasStragglers
            || exchange.aggregate != nil || exchange.layerwise != nil
    }

    /// Returns N and the checked runs. If a setting, such as a gossip graph, does not allow the default N, other counts
    /// are tried.
    func chooseWorkers(_ prepare: (_ workers: Int) throws -> [[PreparedRun]]) throws -> (WorkerCount, [[PreparedRun]]) {
        if let count = try request.workers?.first ?? groups?.count ?? request.processes.map(mostWorkers) {
            return (WorkerCount(count: count), try prepare(count))
        }
        let preferred = try preferredWorkerCount()
        do { return (preferred, try prepare(preferred.count)) } catch let error as InputError where listedCPUs == nil {
            for count in alternatives(to: preferred.count) where checkError(workers: count) == nil {
                guard let series = try? prepare(count) else { continue }
                return (
                    WorkerCount(count: count, reason: "because the run is not possible with \(preferred.count)"), series
                )
            }
            throw error
        }
    }

    /// The worker counts to try if `preferred` is invalid: smaller ones, then larger ones, and finally one per core.
    private func alternatives(to preferred: Int) -> [Int] {
        let largestCount = 256
        let errorAtPreferred = checkError(workers: preferred)
        // More workers cannot help if memory is short, or if the error does not depend on N.
        let needsMore = errorAtPreferred != nil && errorAtPreferred != checkError(workers: largestCount)
        let smaller = Array(stride(from: min(preferred - 1, WorkerCount.usual), through: 2, by: -1))
        let larger = needsMore ? Array(stride(from: preferred + 1, through: largestCount, by: 1)) : []
        return (smaller + larger + [limitedByRows(coresOfDefaults), coresOfDefaults]).filter { $0 != preferred }
    }

    /// The error that N `workers` would cause, or nil. This check is quick, because it does not read the rows.
    private func checkError(workers: Int) -> InputError? {
        do { _ = try ranks(workers: workers) } catch { return error }
        return nil
    }

    /// The largest number of ranks, servers included, that any of the algorithms needs for N `workers`.
    private func ranks(workers: Int) throws(InputError) -> Int {
        try runOptions(workers: workers).map { options throws(InputError) in
            try TrainingRun.rankCount(problem: rows.problem, workers: workers, options: options) ?? workers
        }.max() ?? workers
    }

    /// The largest worker count that fits into the MPI processes and leaves room for the servers.
    func mostWorkers(in layout: RankLayout) throws -> Int {
        let all = layout.capacity
        // An algorithm with a server needs one rank for it, which leaves `all` - 1 workers. Try that count first,
        // because some algorithms throw an error for `all` workers.
        if all > 1, (try? ranks(workers: all - 1)) == all { return all - 1 }
        let servers = max(0, try ranks(workers: all) - all)
        return max(1, all - servers)
    }
}
