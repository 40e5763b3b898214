// Describes the figure of `relaxed theory --figure descent`. The main thread uses this code.

import Reporting
import Theory

extension Figure {
    /// Figure 1.1 of the book, for the user's problem.
    init(_ profile: DescentProfile) {
        let steps = profile.losses.map(\.stepSize)
        let curves = [
            Curve("f", profile.losses.map { Point($0.stepSize, $0.loss) }, color: 0),
            Curve("quadratic bound", steps.map { Point($0, profile.bound(at: $0)) }, color: 1, isDashed: true),
            // The first 11 steps reach 1/L. The rest of the tangent would take up most of the figure's height.
            Curve("tangent", steps.prefix(11).map { Point($0, profile.tangent(at: $0)) }, color: 2, isDashed: true),
        ]
        self.init(
            "descent", title: "The loss along the negative gradient",
            caption: "The step 1/L minimises the bound, and steps up to 2/L cannot increase the loss.",
            x: Axis("step size gamma", least: 0), y: Axis("f(x - gamma f'(x))"),
            .curves(curves, marks: [Mark(1 / profile.lipschitz, "1/L"), Mark(2 / profile.lipschitz, "2/L")]))
    }
}
