// Defines the interface of all ranks of a run, in this process or in several. The coordinator's thread uses this code.

internal import Collectives
internal import Losses
internal import Messaging
internal import Platform

/// All ranks of a run: `LocalRanks` or `ProcessRanks`.
protocol RankGroup: AnyObject {
    /// The ranks of this process. It also has a `RankWorker` without buffers for each other rank.
    var local: LocalRanks { get }
    /// Whether this process evaluates the model.
    var isLeader: Bool { get }

    /// Takes the remaining resources, such as the ranks' threads. Call it once the run is known to fit into memory.
    func fill() throws(InputError)
    /// The schedule of a run with `segments` in each epoch. The first call makes it, and starts the ranks' programs.
    func begin(segments: Int) throws -> RankSchedule
    /// Lets the ranks run until they pause or end.
    func advance(_ order: Advance, whileWaiting: () -> Void) throws -> PauseReason
    /// Brings the workers and windows of `local` up to date while the ranks are paused.
    func collect() throws(InputError)

    /// A worker's own model: at the end of `segment` or, if that is nil, as it is now.
    func model(of worker: RankWorker, atEndOf segment: Int?) -> [Float]
    func traffic(of rank: Int) -> Communicator.AllTraffic?
    func coding(of worker: RankWorker) -> CodingTotals?
    /// Evaluates x on the rows of all ranks.
    func evaluate(_ x: [Float], _ wanted: EvaluationFigures) throws(InputError) -> RowsEvaluation

    /// Ends the ranks. The group can still evaluate.
    func end() throws
    /// Adds the group's own measurements to the result. No other method may be called after this one.
    func complete(_ result: inout RunnerResult) throws
    /// Runs this process's ranks as the leading process directs. Only the other processes call it.
    func follow() throws
}

/// The coordinator's instruction for the ranks to continue.
struct Advance {
    let segmentsPerEpoch: Int
    /// The number of segments that are already evaluated, so the ranks need not pause at their ends.
    let evaluated: Int
    /// Whether the windows take no more updates, so that the ranks end without changing the model.
    var closesWindows = false
}

/// Why the ranks have stopped running.
enum PauseReason {
    case paused, ended
    /// A sum or a residual overflowed during an exchange. All ranks have ended.
    case overflowed
}

/// The metrics of a model on the data; nil or empty if they were not requested.
struct RowsEvaluation {
    var train: Evaluation?
    let test: Evaluation?
    let penalty: Double
    /// f'(x), over all training rows.
    var gradient: [Double]
}

/// What one rank has encoded and decoded: see `CodedMessages`.
struct CodingTotals {
    let hasFeedback: Bool
    let uncompressedBytes: Int
    let encodedBytes: Int
    let sentBytes: Int
    let codecSeconds: Double
    let codedFloats: Int
    let sentNothing: Bool

    /// Nil if the rank uses no codec.
    init?(of worker: RankWorker) {
        guard let coded = worker.coded else { return nil }
        let all = worker.earlierCoded + [coded]
        hasFeedback = coded.hasFeedback
        uncompressedBytes = all.reduce(0) { $0 + $1.uncompressedBytes }
        encodedBytes = all.reduce(0) { $0 + $1.encodedBytes }
        sentBytes = all.reduce(0) { $0 + $1.sentBytes }
        codecSeconds = all.reduce(0) { $0 + $1.codecSeconds }
        codedFloats = all.reduce(0) { $0 + $1.codedFloats }
        sentNothing = coded.sentNothing
    }
}
