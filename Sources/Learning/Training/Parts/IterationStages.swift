// Names the stages of an iteration for timelines, and charges the time of fetching and updating (Figures 2.1 to 2.3 of
// the book). Runs on the thread of each rank.

internal import Messaging
internal import Platform
internal import SwitchModel

/// The stages of one rank's iterations: fetch, compute, communicate and update.
///
/// Fetching and updating take no modelled time by default. If the run keeps no timeline either, each function only
/// runs its body.
struct IterationStages {
    /// The rank's communicator; nil if there is no timeline to record and no time to charge.
    private let communicator: Communicator?
    /// The modelled seconds of two stages: fetching a minibatch and the model, and updating all parameters.
    private let times: (fetch: Double, update: Double)
    private let isServer: Bool

    init(_ plan: RunPlan, _ worker: RankWorker, _ communicator: Communicator) {
        times = Self.times(of: plan)
        isServer = worker.isServer
        let isNeeded = communicator.keepsTimeline || times.fetch + times.update > 0
        self.communicator = isNeeded ? communicator : nil
    }

    private static func times(of plan: RunPlan) -> (fetch: Double, update: Double) {
        (plan.options.clock.fetchSeconds, plan.options.clock.updateSeconds)
    }

    /// Adds the times of fetching and updating to `shape`, for a rank that updates `share` of the parameters.
    static func addTimes(of plan: RunPlan, to shape: ExchangeShape, share: Double = 1) -> ExchangeShape {
        let times = times(of: plan)
        var shape = shape
        shape.stageSeconds = times.fetch + share * times.update
        return shape
    }

    @inline(__always) private func run(
        _ kind: RankStage.Kind, _ name: String, seconds: Double = 0, _ body: () throws -> Void
    ) throws {
        guard let communicator else { return try body() }
        try communicator.stage(kind, name, seconds: seconds, body)
    }

    @inline(__always) func fetch() throws { try run(.fetch, "fetch", seconds: times.fetch) {} }

    /// Fetches, then calls `RankWorker.computeGradient`.
    @inline(__always) func computeGradient(of worker: RankWorker) throws {
        if isServer { return try worker.computeGradient() }
        try fetch()
        try run(.compute, "compute gradient") { try worker.computeGradient() }
    }

    /// Runs an exchange. The last word of `name` says what is sent.
    @inline(__always) func communicate(_ name: String, _ body: () throws -> Void) throws {
        try run(.communicate, name, body)
    }

    /// Runs the update of a worker's own model.
    @inline(__always) func update(_ body: () -> Void) throws {
        if isServer { return body() }
        try run(.update, "update own model", seconds: times.update, body)
    }

    /// Runs a server's update of `share` of the global model.
    @inline(__always) func updateGlobal(share: Double, _ body: () -> Void) throws {
        try run(.update, "update global model", seconds: share * times.update, body)
    }
}
