// Defines what a process tells process 0 about its ranks. The coordinators' threads use it while the ranks stand still.

internal import Collectives
internal import Measurement
internal import Messaging

/// What process 0 needs to know about a rank of another process, besides the counts in its `RankWorker`.
struct RankReport {
    let traffic: Communicator.AllTraffic?
    let coding: CodingTotals?
    /// See `RankActivity.seconds`.
    let seconds: (real: Double, onCore: Double)
    /// x, if it is evaluated.
    let model: [Float]
    /// Only the last report has these two.
    let computeSeconds: [Double]
    let events: [RankActivity.Event]

    init(
        _ worker: RankWorker, traffic: Communicator.AllTraffic?, activity: RankActivity, hasModel: Bool, isLast: Bool
    ) {
        self.traffic = traffic
        coding = CodingTotals(of: worker)
        seconds = activity.seconds
        model = hasModel ? worker.pauses.model.elements : []
        computeSeconds = isLast ? worker.minibatches.seconds : []
        events = isLast ? activity.events : []
    }

    init(from letter: inout ControlMessage) {
        traffic = letter.take()
        coding = letter.take()
        seconds = letter.take()
        model = letter.takeAll()
        computeSeconds = letter.takeAll()
        events = letter.takeAll()
    }

    func add(to letter: inout ControlMessage) {
        letter.add(traffic)
        letter.add(coding)
        letter.add(seconds)
        letter.add(all: model)
        letter.add(all: computeSeconds)
        letter.add(all: events)
    }
}

extension RankWorker {
    /// Adds what this rank has counted. The last letter also has the report of its algorithm.
    func addCounts(to letter: inout ControlMessage, isLast: Bool) {
        letter.add((ended, stoppedSteps, sawNonFinite))
        letter.add(pauses.absence)
        letter.add(unconvergedSteps)
        recorder.addCounts(to: &letter, withLog: isLast)
        letter.add(all: isLast ? keptState?.report ?? [] : [])
    }

    /// Takes over the counts of the rank that this object stands for.
    func takeCounts(from letter: inout ControlMessage, isLast: Bool) {
        (ended, stoppedSteps, sawNonFinite) = letter.take((UInt64, UInt64, Bool).self)
        (pauses.absence, unconvergedSteps) = (letter.take(), letter.take())
        recorder.takeCounts(from: &letter)
        reported.state = letter.takeAll()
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

/// The processes of a run, and what their service threads have cost.
struct ProcessFigures {
    let all: [AlgorithmFigure]

    /// `polling` has, for each process, the processor seconds of its service thread and the real seconds.
    /// `ranks` is nil if a host computes the gradients: the ranks then sleep, which says nothing about cores.
    init(_ layout: RankLayout, polling: [(seconds: Double, of: Double)], ranks: [RankReport]?, workersPerCPU: Double) {
        func share(_ parts: [(Double, Double)]) -> Double {
            parts.reduce(0) { $0 + $1.0 } / max(1e-9, parts.reduce(0) { $0 + $1.1 })
        }
        let core = share(polling.map { ($0.seconds, $0.of) })
        var all = [
            AlgorithmFigure("processes", layout.group.count, in: .exchange),
            AlgorithmFigure("ranksPerProcess", layout.ranksPerProcess, in: .exchange),
            AlgorithmFigure("workersPerCPU", workersPerCPU, in: .exchange),
            AlgorithmFigure(
                "pollingCoreShare", core, in: .exchange, text: "each polling thread used \(.share(core)) of a core",
                isRemark: true),
        ]
        if let ranks {
            let lost = share(ranks.map { ($0.seconds.real - $0.seconds.onCore, $0.seconds.real) })
            all.append(
                AlgorithmFigure(
                    "computeLostShare", lost, in: .exchange,
                    text: "workers spent \(.share(lost)) of their computing time waiting for a core", isRemark: true))
        }
        self.all = all
    }
}
