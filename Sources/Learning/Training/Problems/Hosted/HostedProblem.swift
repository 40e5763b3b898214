// Defines the problem whose gradients and losses a host program computes, such as one in C or Python. All workers share
// one instance.

internal import Losses
internal import Measurement
package import Platform
internal import SwitchModel
internal import Synchronization

/// A problem that gets its gradients and evaluations from a host program, through a `RequestQueue`. Only one run at a
/// time may use it.
package final class HostedProblem: MinibatchProblem {
    /// The host's description of its problem. The C interface has validated it.
    package struct Facts: Sendable {
        package var name: String
        /// The initial parameters x.
        package var start: [Float]
        package var rowCount: Int
        package var testRowCount: Int?
        package var labels: [Float]?
        /// The number of parameters in each layer. They add up to the length of x.
        package var layers: [Int]?
        /// The shape of each layer.
        package var shapes: [[Int]]?
        /// The maximum number of rows in one request.
        package var mostRows = Int.max
        /// The step size `auto`; nil if the host does not know one.
        package var stepSize: Double?
        /// The federated client that owns each row. Partitions refer to it as the column `client`.
        package var owners: [Float]?
        /// Whether a worker skips the rows at the end of a pass that do not fill a minibatch.
        package var dropsLast = false
        /// Whether the host is told of each evaluation, and can end the run there.
        package var reportsPoints = false
        /// Whether the host is told when runs begin, and is asked for labels when they are needed.
        package var followsRuns = false
        /// Whether the host writes sparse gradients into a vector of zeros, and lists the ranges that it writes.
        package var listsGradients = false
        /// Text that changes whenever the problem's behaviour changes. It becomes part of a run's identity.
        package var fingerprint: String?

        package init(name: String, start: [Float], rowCount: Int) {
            self.name = name
            self.start = start
            self.rowCount = rowCount
        }
    }

    package let facts: Facts
    let queue: RequestQueue
    private let begunRuns = Atomic<UInt64>(0)
    /// The serial number of the latest run that the host has asked to stop. Relaxed ordering suffices, because only the
    /// coordinator uses it.
    private let stoppedSerial = Atomic<UInt64>(0)

    /// Whether the host wants to be told when a round begins. Relaxed ordering suffices, as for `serial`.
    private let followsRounds = Atomic(false)

    /// The number of this run's gradients that needed a pass over all parameters, although the host can list the ranges
    /// that it writes. Relaxed ordering suffices, because the count is only read after the run.
    let densePasses = Atomic(0)
    /// With fewer parameters, a pass takes less time than the call of a host such as PyTorch.
    private static let fewestCostlyParameters = 1 << 19

    package init(_ facts: Facts, queue: RequestQueue) {
        self.facts = facts
        self.queue = queue
    }

    /// The serial number of the current run, counted from 1. Relaxed ordering suffices,
    /// because it only changes before a run's threads start.
    package var serial: UInt64 { begunRuns.load(ordering: .relaxed) }

    package var parameterCount: Int { facts.start.count }
    package var parameterShapes: [[Int]] { facts.shapes ?? (facts.layers ?? [parameterCount]).map { [$0] } }
    package var rowCount: Int { facts.rowCount }
    /// The host's step size, or else 0.1 as for the built-in neural networks, since the curvature is unknown.
    package var automaticStepSize: Double { facts.stepSize ?? 0.1 }

    package var summary: ProblemSummary {
        func rows(_ count: Int) -> ProblemSummary.Rows {
            ProblemSummary.Rows(name: facts.name, rows: count, features: 0, nonzeros: 0)
        }
        return ProblemSummary(
            objective: facts.name, l2: 0, intercept: false, train: rows(rowCount), test: facts.testRowCount.map(rows))
    }

    package var capabilities: ProblemCapabilities {
        ProblemCapabilities(layers: facts.layers.map(LayerSizes.init(parameters:)), host: self)
    }

    /// Tells the host of an evaluation, which `json` describes. The host may answer that the run should stop.
    package func report(point json: String) {
        let asksToStop = queue.ask(.point(json: json), serial: serial)?.isYes == true
        if asksToStop { stoppedSerial.store(serial, ordering: .relaxed) }
    }

    /// Counts a new run, and tells the host of it. Relaxed ordering suffices: see `serial`.
    func beginRun(announcing begin: HostCall) {
        if facts.followsRuns {
            let wantsRounds = queue.ask(begin, serial: serial + 1)?.isYes == true
            followsRounds.store(wantsRounds, ordering: .relaxed)
        }
        begunRuns.add(1, ordering: .relaxed)
        densePasses.store(0, ordering: .relaxed)
    }

    /// A remark for the record if the run has passed over a large model with sparse gradients; otherwise nil.
    var figureOfPasses: AlgorithmFigure? {
        let count = densePasses.load(ordering: .relaxed)
        guard count > 0, parameterCount >= Self.fewestCostlyParameters else { return nil }
        let text: FigureText = """
            \(.count(count)) passes over all \(.count(parameterCount)) parameters, although the model has sparse \
            gradients; only hogwild avoids such passes, with sgd, adagrad or lazy=yes, and with batches within max_rows
            """
        return AlgorithmFigure("modelPasses", count, text: text, isRemark: true)
    }

    /// Tells the host that a worker begins local steps from the common model.
    func beginRound(_ number: UInt64, of rank: Int) {
        if followsRounds.load(ordering: .relaxed) { _ = queue.ask(.round(rank: rank, number: number), serial: serial) }
    }

    /// The serialised state of the host's workers in this process, apart from their parameters.
    func exportState() -> [UInt8]? { facts.followsRuns ? queue.ask(.exportState, serial: serial)?.content : nil }
    func importState(_ state: [UInt8]) { _ = queue.ask(.importState(state), serial: serial) }

    /// The labels of the rows. The host is only asked when they are needed, because it may have to read every row.
    private var labels: [Float]? {
        guard facts.labels == nil, facts.followsRuns else { return facts.labels }
        var labels = [Float](repeating: 0, count: rowCount)
        let answer = unsafe labels.withUnsafeMutableBufferPointer {
            unsafe queue.ask(.labels(.init($0)), serial: serial)
        }
        return answer?.isYes == true ? labels : nil
    }

    /// Whether the host has asked to stop the current run, in its answer to an evaluation.
    var endsRun: Bool { stoppedSerial.load(ordering: .relaxed) == serial }

    package func initialParameters(seed: UInt64) -> [Float] { facts.start }

    package func values(ofColumn column: String?) throws(InputError) -> [Float] {
        if column == nil, let labels {
            guard let index = labels.firstIndex(where: { !$0.isFinite }) else { return labels }
            throw InputError(at: "labels[\(index)]", found: "\(labels[index])", expected: "a finite number")
        }
        if column == "client", let owners = facts.owners { return owners }
        throw InputError(
            at: .partition,
            column == nil
                ? "needs the labels of the rows"
                : "needs a data file with that column; without one, use sorted or dirichlet")
    }

    package func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try HostedGradients(self, batchSize: batchSize)
    }

    package func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { HostedEvaluator(self) }
}
