// Gives algorithm loops access to their rank's sampler and recorder. The rank's thread calls these members.

internal import Messaging

extension RankWorker {
    /// The sampler of this worker's rows, for algorithms that compute gradients themselves. `computeGradient` advances
    /// it, too.
    ///
    /// Traps on a server, which has none.
    public var sampler: RowSampler { minibatches.samplers[0] }

    /// Skips the rows of one step, so that later steps use the same rows as if its gradient had been computed.
    public func skipGradient() { minibatches.skip() }

    /// One entry for each update, if the run keeps a log.
    public var log: [UpdateLogEntry] { observers.flatMap(\.log) }

    /// Records the staleness of an update: its gradient was computed on a model that lacked `tau` updates of other
    /// workers.
    ///
    /// If workers have models of their own, these are the steps of other workers that are not yet in this worker's x.
    /// Algorithms whose workers all begin each step with the newest model do not call this: their staleness is 0.
    public func recordStaleness(_ tau: UInt64) { recorder.record(staleness: tau) }

    /// Records that the model of worker `neighbour` was `steps` iterations behind this worker's own when it was
    /// averaged.
    public func recordStaleness(_ steps: UInt64, of neighbour: Int) {
        recorder.record(staleness: steps, of: neighbour)
    }

    /// Records one of several gradients that make up update `t`. The gradient was computed at version `t`, and `part`
    /// is its index within the update, from 0.
    public func recordPart(_ part: Int, of t: UInt64) {
        recorder.recordPart(of: t)
        recordUpdate(read: t, t: t, part: part)
    }

    /// The start of an update of a worker's own model.
    struct Read {
        fileprivate let seconds: Double
        /// The updates of all workers so far; nil unless the clock is virtual.
        fileprivate let version: UInt64?
    }

    /// Call this before reading the worker's own model, if tau counts the updates of all workers.
    func noteRead() -> Read {
        let communicator = run.communicator
        return Read(seconds: communicator.now, version: recorder.readsCounter ? communicator.countedUpdates : nil)
    }

    /// Counts the update that began with `read`, and records its tau, unless the ranks are in several processes.
    ///
    /// Threads only note the times, which a pause turns into tau. Reading the run's count would slow them down.
    func countUpdate(after read: Read) {
        recorder.stamp(read: read.seconds, write: run.communicator.now)
        let t = run.communicator.countUpdate()
        if let version = read.version { recordUpdate(read: version, t: t, readSeconds: read.seconds) }
    }

    /// Counts a gradient that goes into no update. It is neither a step nor a sample of the run. See
    /// `ExchangeShape.mayDrop`.
    public func recordDropped() { recorder.recordDropped(minibatch: ended) }

    /// Counts an exchange that passes over all parameters: see `ModelPasses`.
    func countPass() { minibatches.passes &+= 1 }

    /// The passes over all parameters so far.
    var passes: Int { minibatches.passes + (sparse?.rescalings ?? 0) }

    /// Records which versions of the windows one read of the model has seen.
    func recordRead(_ versions: [UInt64]) { recorder.record(read: versions) }

    /// Declares that this worker reads the model right after each of its updates, and first at version `read`. Finding
    /// out which worker delayed which is then cheaper.
    func readsFollowUpdates(from read: UInt64) { recorder.readsFollowUpdates(from: read) }

    /// Call this before requesting a window's lock. Returns a time stamp for `endWait`; 0 if the wait is not sampled.
    @inline(__always) func beginWait(for window: @autoclosure () -> Window) -> UInt64 {
        recorder.beginWait(for: window)
    }
    /// Call this when the worker has the lock.
    @inline(__always) func endWait(_ stamp: UInt64) { recorder.endWait(stamp) }

    var observers: [WindowObserver] { recorder.observers }
    var schedule: RankSchedule { run.schedule }

    /// The rank that owns the window of a chunk. Dedicated servers follow the workers; without them, rank 0 owns all.
    func owner(of chunk: ModelChunk) -> Int { server < workers ? server : server + chunk.server }
}
