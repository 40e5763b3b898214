// Runs the kernels of matrix factorisation, and the same steps as plain loops. Each side has its own model. The
// benchmark's only worker thread runs both.

import BenchSupport
import Kernels
import Platform

/// Ratings of 64 items by 64 users.
final class FactorRows: Sendable {
    private static let users = 64
    private static let rate: Float = 1e-3

    /// A run-time value, because the compiler would unroll the plain loops for a compile-time constant.
    private let factors: Int
    private let passes: Int
    private let model: SharedParameters
    private let plain: PageBuffer<Float>

    init(factors: Int, passes: Int) throws {
        (self.factors, self.passes) = (factors, passes)
        model = try SharedParameters(count: 2 * Self.users * factors)
        plain = try PageBuffer(count: model.count)
        var random = RandomStream(seed: 1)
        for j in 0..<model.count {
            model[j] = (random.nextUnitFloat() - 0.5) / 4
            unsafe plain.pointer[j] = model[j]
        }
    }

    /// Measures the nanoseconds per rating.
    func time(_ team: WorkerTeam, _ body: @escaping @Sendable () -> Void) -> Double {
        team.run { _ in body() } * 1e9 / Double(passes * Self.users * Self.users)
    }

    /// The offsets of a user's and an item's factors, in scattered order.
    @inline(__always) private func pair(_ k: Int) -> (Int, Int) {
        (k &* 37 % Self.users &* factors, (Self.users &+ k &* 29 / Self.users % Self.users) &* factors)
    }

    func run() {
        for k in 0..<passes * Self.users * Self.users {
            let (user, item) = pair(k)
            let (p, q) = unsafe (model.pointer + user, model.pointer + item)
            let error = unsafe factorProduct(p, q, factors) - 1
            unsafe factorStep(p, q, factors, scale: -Self.rate * error, decay: -Self.rate * 0.1)
        }
    }

    func runPlain() {
        for k in 0..<passes * Self.users * Self.users {
            let (user, item) = pair(k)
            let (p, q) = unsafe (plain.pointer + user, plain.pointer + item)
            var error: Float = -1
            for j in 0..<factors { unsafe error += p[j] * q[j] }
            for j in 0..<factors {
                let (a, b) = unsafe (p[j], q[j])
                unsafe p[j] = a - Self.rate * (error * b + 0.1 * a)
                unsafe q[j] = b - Self.rate * (error * a + 0.1 * b)
            }
        }
    }

    /// Checks that both models agree. The kernels and the plain loops must have run equally often.
    func check() throws {
        for j in 0..<model.count {
            let expected = unsafe plain.pointer[j]
            if !(abs(model[j] - expected) <= 1e-3) {
                throw WrongResult("factor \(j) is \(model[j]) with the kernels, \(expected) with plain loops")
            }
        }
    }
}
