// The outer step of diloco. The thread of each rank makes it.

internal import Messaging
internal import Platform

/// Delta = x_0 - x_H, v = mu v + Delta, and x = x_0 - eta (Delta + mu v): a step with Nesterov momentum.
struct NesterovOuterStep: Sendable {
    static let settings = [
        SettingFacts("step", default: "0.7", "eta, the outer step size"),
        SettingFacts("momentum", default: "0.9", "mu, the outer momentum, from 0 to below 1"),
    ]

    private let size: Float
    private let momentum: Float

    init(_ settings: inout NamedSettings) throws(InputError) {
        size = try settings.positiveFloat("step") ?? 0.7
        momentum = try settings.share("momentum") ?? 0.9
    }

    /// `mean` is x_H, and `start` is x_0. Both become the new x.
    func make(_ mean: Vector, start: Vector, velocity: Vector) {
        // x_0 - eta (Delta + mu v) = x_H + (1 - eta) Delta - eta mu v.
        start.add(-1, times: mean)
        velocity.scale(by: momentum)
        velocity.add(times: start)
        mean.add(1 - size, times: start)
        mean.add(-size * momentum, times: velocity)
        start.copy(from: mean)
    }
}
