// Measures how far steps and mixing move a model, to detect a consensus step that is too large. The thread of its rank
// uses this code.

internal import Measurement
internal import Messaging

/// Measures how far gradient steps and mixing move x, in every 16th step.
///
/// Mixing only undoes the differences that gradient steps create, so it should move x no farther than they do. If the
/// consensus step is too large for the codec's error, mixing overshoots and moves x much farther.
struct MixingMonitor {
    private static let period: UInt64 = 16
    /// The user is warned if mixing moves the models more than this many times as far as gradient steps do.
    private static let largestHarmlessRatio = 2.0

    /// The total distances by which gradient steps and mixing have moved x.
    private(set) var bySteps = 0.0
    private(set) var byMixing = 0.0
    var distances: (bySteps: Double, byMixing: Double) { (bySteps, byMixing) }

    /// The record's entry for how far mixing has moved the models, divided by how far gradient steps have moved them.
    static func figures(from distances: [(bySteps: Double, byMixing: Double)]) -> [AlgorithmFigure] {
        let stepDistance = distances.reduce(0) { $0 + $1.bySteps }
        guard stepDistance > 0 else { return [] }
        let ratio = distances.reduce(0) { $0 + $1.byMixing } / stepDistance
        guard ratio > largestHarmlessRatio else { return [AlgorithmFigure("mixingToSteps", ratio, in: .exchange)] }
        return [
            AlgorithmFigure(
                "mixingToSteps", ratio, in: .exchange,
                text: """
                    mixing moved the models \(.number(ratio, digits: 3)) times as far as gradient steps did: if the loss \
                    stalls, the consensus step is too large for this codec
                    """, isRemark: true, advice: "try a smaller consensus step")
        ]
    }

    /// Runs `body`, the gradient step number `t`. If this step is measured, adds the distance by which `x` moved to
    /// `bySteps`. Overwrites `scratch`.
    mutating func step(_ t: UInt64, _ x: Vector, scratch: Vector, _ body: () throws -> Void) rethrows {
        bySteps += try Self.distance(t, x, scratch, body)
    }

    /// Like `step`, for the mixing of step `t`. Adds to `byMixing`.
    mutating func mixing(_ t: UInt64, _ x: Vector, scratch: Vector, _ body: () throws -> Void) rethrows {
        byMixing += try Self.distance(t, x, scratch, body)
    }

    private static func distance(
        _ t: UInt64, _ x: Vector, _ scratch: Vector, _ body: () throws -> Void
    ) rethrows -> Double {
        let isMeasured = t.isMultiple(of: period)
        if isMeasured { scratch.copy(from: x) }
        try body()
        guard isMeasured else { return 0 }
        scratch.add(-1, times: x)
        return scratch.sumOfSquares.squareRoot()
    }
}
