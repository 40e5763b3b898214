package import Platform
internal import Synchronization

/// A run that pauses where its ranks call `Communicator.pause`, and continues when the coordinator calls `advance`.
/// The coordinator is the thread that owns this object.
///
/// In a pause messages stay in flight and no clock moves. If this object is deallocated before the run has ended, the
/// run is cancelled.
package final class PausableRun<Result: Sendable> {
    private enum Stage {
        case ready, paused, ended
    }

    /// State that the ranks use. It outlives the run object.
    private final class Ranks: Sendable {
        let fabric: Fabric
        let results: Locked<[Result?]>
        /// The communicators are kept until all programs have ended, because a peer may still be reading a rank's
        /// messages.
        let communicators: Locked<[SendableCommunicator?]>

        /// One rank's communicator, for its traffic counts.
        struct SendableCommunicator: @unchecked Sendable {
            // Sendable: the coordinator reads it only while the rank is paused or has ended.
            let communicator: Communicator
        }

        init(_ fabric: Fabric) {
            self.fabric = fabric
            results = Locked(Array(repeating: nil, count: fabric.count))
            communicators = Locked(Array(repeating: nil, count: fabric.count))
        }

        func run(_ rank: Int, _ program: (Communicator) throws -> Result) {
            // The communicator is created on the rank's own thread, so that it lies in memory of that thread. Otherwise
            // the communicators of two ranks could share cache lines.
            let communicator = Communicator(fabric: fabric, rank: rank)
            communicators.withLock { $0[rank] = SendableCommunicator(communicator: communicator) }
            communicator.begin()
            do {
                let result = try program(communicator)
                results.withLock { $0[rank] = result }
            } catch {
                fabric.failure.note(rank: rank, error)
            }
            communicator.processes?.end()
            fabric.failure.signals.leave(rank, endsBefore: communicator.endsBefore)
            fabric.gate.leave()
        }
    }

    private let ranks: Ranks
    private let team: WorkerTeam
    /// The connection to the ranks of other processes; nil if there is only one process.
    private var servedRun: ServedRun?
    private var program: (@Sendable (Communicator) throws -> Result)?
    private var stage = Stage.ready

    /// Prepares to run `program` once on every rank of `fabric`. The ranks start with the first `advance`. A fabric can
    /// be used for one run only.
    ///
    /// Throws if the kernel refuses to start the threads.
    ///
    /// - `team`: the threads, one for each rank. Only this run may use them until it has ended. Default: new, unpinned
    ///   threads. The virtual clock needs no team, because it runs all ranks on one thread.
    package init(
        _ fabric: Fabric, on team: WorkerTeam? = nil, _ program: @escaping @Sendable (Communicator) throws -> Result
    ) throws(InputError) {
        // A process of a group may have no rank in this run. Its part of the run then ends at once.
        let count = fabric.localRanks.count
        precondition(team.map { $0.count == count } ?? true, "\(team!.count) workers for \(count) ranks")
        fabric.use()
        if let team {
            self.team = team
        } else {
            self.team = try WorkerTeam(placement: .unpinned(workers: max(1, fabric.threadCount)))
        }
        ranks = Ranks(fabric)
        self.program = program
        servedRun = ServedRun(fabric)
        if count == 0 { stage = .ended }
    }

    deinit {
        cancel()
        // Detaches the link before the communicators are released, because the link may still be reading their last
        // messages.
        servedRun = nil
    }

    /// Lets the ranks continue. Returns true when they have paused, false when they have ended.
    ///
    /// Throws the error of the first rank that failed. Its peers do not hang: a call that waits for it throws
    /// `FabricError.rankFailed` with its rank. Calls `whileWaiting` on the calling thread ten times a second.
    package func advance(whileWaiting: () -> Void = {}) throws -> Bool {
        let fabric = ranks.fabric
        switch stage {
        case .ended: return false
        case .paused:
            fabric.lineUpRanks()
            fabric.gate.open()
        case .ready:
            fabric.lineUpRanks()
            fabric.gate.setTeamToNotify(team)
            start()
        }
        if awaitPause(whileWaiting) {
            stage = .paused
            return true
        }
        if let error = fabric.failure.error { throw error }
        return false
    }

    private func start() {
        let firstRank = ranks.fabric.localRanks.lowerBound
        let body: @Sendable (Int) -> Void = { [ranks, program = program!] in ranks.run(firstRank + $0, program) }
        program = nil
        // Only the virtual clock has a scheduler. Without one, each thread runs the rank with its own index.
        team.start(ranks.fabric.scheduler?.threadBody(body) ?? body)
    }

    /// Returns true when the ranks have paused, and false when they have ended.
    private func awaitPause(_ whileWaiting: () -> Void) -> Bool {
        // `awaitEnd` returns false if the gate has reported a pause.
        while !team.awaitEnd(whileWaiting: whileWaiting, every: 0.1) {
            // After a failure the ranks do not pause but run to their ends.
            if ranks.fabric.gate.isClosed && !ranks.fabric.failure.isOver { return true }
        }
        stage = .ended
        ranks.fabric.gate.setTeamToNotify(nil)
        return false
    }

    /// Ends a paused run: the next call of each rank throws `FabricError.cancelled`, and no error is reported. The
    /// traffic counts up to that point stay available.
    package func cancel() {
        switch stage {
        case .ended: return
        case .ready: stage = .ended
        case .paused:
            // The rank is -1, because no rank has failed.
            ranks.fabric.failure.note(rank: -1, FabricError.cancelled)
            _ = awaitPause {}
        }
        program = nil
    }

    /// Waits until the ranks of other processes have ended, too. Throws if one of them has failed.
    func awaitOtherProcesses() throws {
        servedRun?.awaitOthers()
        if let error = ranks.fabric.failure.error { throw error }
    }

    /// The result of each rank's program, by rank. Available after `advance` has returned false.
    package var results: [Result] { ranks.results.withLock { $0 }[ranks.fabric.localRanks].map { $0! } }

    /// What `rank` has sent and received so far. Call this in a pause or after the run.
    package func traffic(of rank: Int) -> Communicator.AllTraffic {
        ranks.communicators.withLock { $0[rank] }?.communicator.traffic ?? Communicator.AllTraffic()
    }
}

extension Communicator {
    /// A number of messages and their bytes.
    public struct Traffic: Sendable, Equatable, BitwiseCopyable {
        /// The total size of the messages.
        public var bytes = 0
        /// How many messages were counted.
        public var messages = 0
    }

    /// One rank's traffic: messages that it sent and received, and data that it pushed to and pulled from windows. An
    /// average counts as a push and a pull.
    public struct AllTraffic: Sendable, Equatable, BitwiseCopyable {
        /// The messages that this rank has sent to other ranks.
        public internal(set) var sent = Traffic()
        /// The messages that this rank has received from other ranks.
        public internal(set) var received = Traffic()
        /// The data that this rank has written to windows.
        public internal(set) var pushed = Traffic()
        /// The data that this rank has read from windows.
        public internal(set) var pulled = Traffic()
        /// Received messages that `Faults` made unreadable.
        public internal(set) var lost = 0
        /// Empty messages received in place of a vector, because a rank was stopped or the link was cut (see `Faults`).
        public internal(set) var missing = 0
    }
}
