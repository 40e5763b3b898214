// Defines the protocol of algorithms whose ranks keep state from step to step. The coordinator's thread creates and
// reads the state, and each rank's thread uses its own during the run.

public import Measurement
public import Messaging
public import Platform

/// A `MessageAlgorithm` whose ranks each keep a typed state, and can report values from it after the run.
public protocol StatefulAlgorithm: MessageAlgorithm {
    /// The state that a rank keeps in addition to x and its gradient, such as further vectors.
    associatedtype State
    /// The values from a state that `figures(from:)` needs. They must be plain values, because they are sent between
    /// processes. Default: no report.
    associatedtype Report: BitwiseCopyable = Never

    /// Allocates a rank's state before the run, for example with `RankWorker.makeVector`.
    ///
    /// Do not write to vectors here: they take no memory until they are written, and the run has not yet checked that
    /// they fit.
    func makeState(for worker: RankWorker) throws(InputError) -> State

    /// The program of one rank. Servers run it too, unless the parameters are in a window: then servers are passive.
    func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws

    /// The report of a rank after the run; nil if the rank has nothing to report.
    func report(of state: State) -> Report?

    /// Named values that the algorithm adds to the run record and to tables. `reports` are in the order of the ranks.
    func figures(from reports: [Report]) -> [AlgorithmFigure]
}

extension StatefulAlgorithm {
    public func prepare(_ worker: RankWorker) throws(InputError) {
        worker.keptState = KeptState(self, try makeState(for: worker))
    }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        try run(worker, &worker.keptState(of: Self.self).state, over: communicator)
    }

    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] {
        figures(
            from: workers.compactMap { worker in
                let bytes = worker.keptState?.report ?? worker.reported.state
                return unsafe bytes.isEmpty ? nil : bytes.withUnsafeBytes { unsafe $0.loadUnaligned(as: Report.self) }
            })
    }
}

extension StatefulAlgorithm where Report == Never {
    public func report(of state: State) -> Never? { nil }
    public func figures(from reports: [Never]) -> [AlgorithmFigure] { [] }
}

/// The type-erased state of a rank.
protocol AnyKeptState: AnyObject {
    /// The bytes of the algorithm's report; empty without one.
    var report: [UInt8] { get }
}

final class KeptState<Owner: StatefulAlgorithm>: AnyKeptState {
    private let algorithm: Owner
    var state: Owner.State

    init(_ algorithm: Owner, _ state: Owner.State) {
        self.algorithm = algorithm
        self.state = state
    }

    var report: [UInt8] {
        algorithm.report(of: state).map { report in unsafe withUnsafeBytes(of: report) { unsafe Array($0) } } ?? []
    }
}

extension RankWorker {
    func keptState<Owner>(of algorithm: Owner.Type) -> KeptState<Owner> {
        guard let kept = keptState as? KeptState<Owner> else { preconditionFailure("rank \(rank) was not prepared") }
        return kept
    }
}
