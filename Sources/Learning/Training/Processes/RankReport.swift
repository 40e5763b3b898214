// Defines the report that each process sends to process 0 about its ranks. The coordinator of each process uses the
// report while the ranks are paused.

internal import Collectives
internal import Measurement
internal import Messaging

/// What process 0 needs to know about a rank of another process, besides the counts in its `RankWorker`.
struct RankReport {
    let traffic: Communicator.AllTraffic?
    let coding: CodingTotals?
    /// The real time that the rank's computations took, and the part of it for which the rank had a core.
    let seconds: (real: Double, onCore: Double)
    /// The rank's model x; empty unless it is evaluated.
    let model: [Float]
    /// This field and the next are only filled in the final report.
    let computeSeconds: [Double]
    let events: [RankActivity.Event]

    init(
        _ worker: RankWorker, traffic: Communicator.AllTraffic?, activity: RankActivity, hasModel: Bool, isLast: Bool
    ) {
        self.traffic = traffic
        coding = CodingTotals(of: worker)
        seconds = activity.seconds
        model = hasModel ? worker.pauses.parameters : []
        computeSeconds = isLast ? worker.minibatches.seconds : []
        events = isLast ? activity.events : []
    }

    init(from message: inout ControlMessage) {
        traffic = message.take()
        coding = message.take()
        seconds = message.take()
        model = message.takeAll()
        computeSeconds = message.takeAll()
        events = message.takeAll()
    }

    func add(to message: inout ControlMessage) {
        message.add(traffic)
        message.add(coding)
        message.add(seconds)
        message.add(all: model)
        message.add(all: computeSeconds)
        message.add(all: events)
    }
}

extension RankWorker {
    /// Appends this rank's counters to the message. The final message also includes the algorithm's report.
    func addCounts(to message: inout ControlMessage, isLast: Bool) {
        // `ended` is the number of steps that the rank has finished.
        message.add((ended, stoppedSteps, sawNonFinite))
        message.add(pauses.absence)
        message.add(unconvergedSteps)
        recorder.addCounts(to: &message, withLog: isLast)
        message.add(all: isLast ? keptState?.report ?? [] : [])
    }

    /// Reads the counters of the remote rank that this object represents.
    func takeCounts(from message: inout ControlMessage, isLast: Bool) {
        (ended, stoppedSteps, sawNonFinite) = message.take((UInt64, UInt64, Bool).self)
        pauses.absence = message.take()
        unconvergedSteps = message.take()
        recorder.takeCounts(from: &message)
        reported.state = message.takeAll()
    }
}

extension Sequence<RankWorker> {
    /// The sum of the error-feedback residuals of these ranks; empty without error feedback.
    var residuals: [Double] {
        var sum: [Double] = []
        for case let average? in map(\.average) where average.hasFeedback {
            if sum.isEmpty { sum = [Double](repeating: 0, count: average.elements) }
            average.addResiduals(to: &sum)
        }
        return sum
    }
}

/// Describes the processes of a run, and the CPU time that their polling threads used.
struct ProcessFigures {
    let all: [AlgorithmFigure]

    /// `polling` has, for each process, the CPU seconds of its polling thread and the elapsed real seconds. `ranks` is
    /// nil if a host program computes the gradients. The ranks then sleep, so their CPU time is not meaningful.
    init(_ layout: RankLayout, polling: [(onCore: Double, real: Double)], ranks: [RankReport]?, workersPerCPU: Double) {
        /// The sum of the parts, divided by the sum of the wholes. The lower bound avoids a division by 0.
        func share(_ times: [(part: Double, whole: Double)]) -> Double {
            times.reduce(0) { $0 + $1.part } / max(1e-9, times.reduce(0) { $0 + $1.whole })
        }
        let core = share(polling.map { (part: $0.onCore, whole: $0.real) })
        var all = [
            AlgorithmFigure("processes", layout.group.count, in: .exchange),
            AlgorithmFigure("ranksPerProcess", layout.ranksPerProcess, in: .exchange),
            AlgorithmFigure("workersPerCPU", workersPerCPU, in: .exchange),
            AlgorithmFigure(
                "pollingCoreShare", core, in: .exchange, text: "each polling thread used \(.share(core)) of a core",
                isRemark: true),
        ]
        if let ranks {
            let lost = share(ranks.map { (part: $0.seconds.real - $0.seconds.onCore, whole: $0.seconds.real) })
            all.append(
                AlgorithmFigure(
                    "computeLostShare", lost, in: .exchange,
                    text: "workers spent \(.share(lost)) of their computing time waiting for a core", isRemark: true))
        }
        self.all = all
    }
}
