// Chooses how the workers of asgd make their updates atomic.

internal import DataRows
internal import Platform

/// The values of the setting `lock`. With `fifo`, workers get the lock in the order in which they asked, and with
/// `mutex` the fastest gets it. With `delegate`, they send their updates to one worker, which applies them all.
enum ServerLock: String, CaseIterable {
    case fifo, mutex, delegate
}

extension RunPlan {
    /// Delegation is chosen from this many workers on. With fewer, passing the lock between cores is as fast as sending
    /// a request.
    private static let fewestWorkersToDelegate = 3
    /// Delegation is chosen up to this mean length of a row. With longer rows, one worker takes too long to serve all
    /// requests.
    private static let mostDelegatedNonzeros = 128

    /// Whether each update is a plain step along one sparse row of a linear model, in one window in shared memory.
    private func hasRowUpdates(_ servers: ModelServers) -> Bool {
        let rule = options.stepRule
        let hasPlainSteps = !rule.needsOptimizer && rule.clipNorm == nil
        return capabilities.linear != nil && hasLockedWindows && hasPlainSteps && servers.isSingleWindow
            && options.batchSize == 1
    }

    /// Whether a `RowLink` can make the run's steps. Nothing may watch or slow down single steps.
    func updatesByRows(_ servers: ModelServers) -> Bool {
        hasRowUpdates(servers) && !needsLogs && options.attached.gradientProbe == nil && options.replay == nil
    }

    /// The lock that the run uses. Throws if the one that the user has named cannot work.
    func lock(of servers: ModelServers, at place: String) throws(InputError) -> ServerLock {
        func refusal(_ expected: String) -> InputError {
            InputError(at: place, found: "lock=\(servers.lock.rawValue)", expected: expected)
        }
        if servers.lock != .fifo && !hasLockedWindows {
            throw refusal("\(Setting.clock) native: on the other clocks, the network decides the order")
        }
        guard servers.lock == .delegate else {
            let isLeftToRun = options.algorithm.tree["lock"] == nil
            return isLeftToRun && gainsByDelegating(servers) ? .delegate : servers.lock
        }
        guard hasRowUpdates(servers) else {
            throw refusal(
                "a linear model on sparse rows, with \(Setting.batchSize) 1, no \(Setting.optimizer), one server and atomic updates"
            )
        }
        if needsLogs { throw refusal("a run without a timeline, \(Setting.straggler) or \(Setting.compute)") }
        // A serving worker that shares its core would mostly answer its own requests.
        let canDelegate = workers == 1 || (workersHaveOwnCores && updatesByRows(servers))
        return canDelegate ? .delegate : .fifo
    }

    /// Whether the run may choose its lock, and `delegate` is expected to be the fastest.
    private func gainsByDelegating(_ servers: ModelServers) -> Bool {
        guard options.attached.takesFastestLock, workers >= Self.fewestWorkersToDelegate, workersHaveOwnCores,
            updatesByRows(servers), let problem = capabilities.linear
        else { return false }
        return problem.train.nonzeroCount <= Self.mostDelegatedNonzeros * problem.train.rowCount
    }

    private var workersHaveOwnCores: Bool {
        let cpus = options.attached.places?.compactMap(\.cpu) ?? []
        // Threads spin long exactly if the process has a CPU for each.
        let hasEnoughCPUs = Spinning(threads: workers) == .long
        return hasEnoughCPUs && Set(cpus).count == cpus.count
    }
}
