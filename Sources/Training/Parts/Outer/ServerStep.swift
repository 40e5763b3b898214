// Moves the model of a server along the mean change of its clients. One thread at a time uses it: the server's, or the
// holder of its lock.

internal import Measurement
internal import Messaging
internal import Platform

/// The server's optimizer, which takes the mean change Delta for a negative gradient (Reddi et al. 2021).
final class ServerStep: @unchecked Sendable {
    // Sendable: messages or a lock order its users.

    static let settings = [
        SettingFacts("server", default: "sgd", "the server's optimizer: `sgd`, `momentum` or `adam`"),
        SettingFacts("server-step", default: nil, "eta, its step size. Default: 1; with `adam` 0.01"),
        SettingFacts("server-momentum", default: nil, "beta of `momentum`, or beta1 of `adam`. Default: 0.9"),
        SettingFacts("beta2", default: nil, "with `adam`: how much of the mean square a round keeps. Default: 0.99"),
        SettingFacts("epsilon", default: nil, "with `adam`: added to the root of the mean square. Default: 0.001"),
    ]

    private enum Kind: String, CaseIterable {
        /// x += eta Delta.
        case sgd
        /// m = beta m + Delta; x += eta m (Hsu et al. 2019).
        case momentum
        /// m = beta1 m + (1 - beta1) Delta; v = beta2 v + (1 - beta2) Delta^2; x += eta m / (sqrt(v) + epsilon). v starts
        /// at epsilon^2, and there is no correction of the bias (FedAdam).
        case adam
    }

    /// eta.
    let size: Float
    private let kind: Kind
    private let beta1, beta2, epsilon: Float
    private let mean, meanSquare: Vector
    private var isFirst = true
    private let isLargerThanUsual: Bool

    /// If changes are stale, the default step size is `damping` times the usual one, and momentum does not enlarge it.
    init(_ settings: inout NamedSettings, parameters: Int, damping: Float? = nil) throws(InputError) {
        let kind = try settings.choice("server", default: Kind.sgd)
        let given = try (settings.share("server-momentum"), settings.share("beta2"), settings.positiveFloat("epsilon"))
        if kind == .sgd && given.0 != nil || kind != .adam && (given.1 != nil || given.2 != nil) {
            let key = given.1 != nil ? "beta2" : given.2 != nil ? "epsilon" : "server-momentum"
            throw InputError(
                at: settings.place, found: "\(key) with server=\(kind)",
                expected: key == "server-momentum" ? "server=momentum or server=adam" : "server=adam")
        }
        (self.kind, beta1, beta2, epsilon) = (kind, given.0 ?? 0.9, given.1 ?? 0.99, given.2 ?? 1e-3)
        let usual: Float = kind == .adam ? 0.01 : kind == .momentum && damping != nil ? 1 - beta1 : 1
        size = try settings.positiveFloat("server-step") ?? usual * (damping ?? 1)
        isLargerThanUsual = size > usual * (damping ?? 1)
        mean = try Vector(count: kind == .sgd ? 0 : parameters)
        meanSquare = try Vector(count: kind == .adam ? parameters : 0)
    }

    /// eta for the record, with `text` for tables.
    func figures(text: FigureText? = nil) -> [AlgorithmFigure] {
        // By way of its decimal digits, 0.01 stays 0.01.
        let value = Double("\(size)") ?? Double(size)
        return [
            AlgorithmFigure(
                "serverStep", value, text: text, advice: isLargerThanUsual ? "try a smaller server-step" : nil)
        ]
    }

    func move(_ x: Vector, along delta: Vector) {
        switch kind {
        case .sgd: x.add(size, times: delta)
        case .momentum:
            mean.scale(by: beta1)
            mean.add(times: delta)
            x.add(size, times: mean)
        case .adam: moveAdaptively(x, along: delta)
        }
    }

    private func moveAdaptively(_ model: Vector, along delta: Vector) {
        if isFirst { meanSquare.fill(with: epsilon * epsilon) }
        isFirst = false
        let (size, beta1, beta2, epsilon) = (size, beta1, beta2, epsilon)
        let (x, change, m, v) = unsafe (model.floats, delta.floats, mean.floats, meanSquare.floats)
        for j in 0..<model.count {
            unsafe m[j] = beta1 * m[j] + (1 - beta1) * change[j]
            unsafe v[j] = beta2 * v[j] + (1 - beta2) * change[j] * change[j]
            unsafe x[j] += size * m[j] / (v[j].squareRoot() + epsilon)
        }
    }
}
