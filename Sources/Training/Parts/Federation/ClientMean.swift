// Combines one vector of each client of a round. One thread at a time uses it: the server's, or the holder of its lock.

internal import Messaging
internal import Platform

/// The mean of the vectors that clients have sent, or what a robust rule makes of them.
protocol ClientMean: AnyObject, Sendable {
    /// Adds `factor` times the vector of a client, which counts `weight` times.
    func add(_ vector: Span<Float>, of client: Int, weight: Float, factor: Float)

    /// Combines the vectors that were added since the last call. The result is valid until the next `add`. `worker` is
    /// told if a rule has not converged.
    func finish(round: UInt64, by worker: RankWorker) -> Vector
}

/// Adds the vectors as they arrive.
final class WeightedMean: ClientMean, @unchecked Sendable {
    // Sendable: messages or a lock order its users.

    private let sum: Vector
    private var total = 0.0

    init(count: Int) throws(InputError) { sum = try Vector(count: count) }

    func add(_ vector: Span<Float>, of client: Int, weight: Float, factor: Float) {
        if total == 0 { sum.fill(with: 0) }
        sum.add(weight * factor, times: vector)
        total += Double(weight)
    }

    func finish(round: UInt64, by worker: RankWorker) -> Vector {
        sum.scale(by: Float(1 / total))
        total = 0
        return sum
    }
}

/// Keeps all vectors of a round, so that liars can be forged and a rule can compare them.
///
/// Rules ignore the weights, because a liar could claim any number of rows.
final class InspectedMean: ClientMean, @unchecked Sendable {
    // Sendable: messages or a lock order its users.

    private struct Entry {
        let vector: Vector
        let client: Int
        let weight, factor: Float
    }

    /// Nil for the weighted mean.
    private let rule: (any RobustRule)?
    private let attack: ByzantineAttack?
    private let firstLiar: Int
    private let seed: UInt64
    private let vectors: [Vector]
    private let result, scratch: Vector
    private var entries: [Entry] = []

    /// For rounds of `clients` vectors. The rule must tolerate as many liars as a round has on average, rounded up.
    init(for run: RunPlan, clients: Int) throws(InputError) {
        let (exchange, d) = (run.options.exchange, run.problem.parameterCount)
        try exchange.attack?.check(workers: run.workers)
        let liars = exchange.attack?.liars ?? 0
        let asked = exchange.aggregate ?? .mean
        do {
            let made = try asked.make(workers: clients, liars: (liars * clients + run.workers - 1) / run.workers)
            rule = asked == .mean ? nil : made
        } catch {
            throw InputError(at: error.place, found: error.found + " in a round", expected: error.expected)
        }
        attack = exchange.attack
        firstLiar = run.workers - liars
        seed = run.options.seed
        vectors = try (0..<clients).map { _ throws(InputError) in try Vector(count: d) }
        (result, scratch) = try (Vector(count: d), Vector(count: d))
    }

    func add(_ vector: Span<Float>, of client: Int, weight: Float, factor: Float) {
        let own = vectors[entries.count]
        own.fill(with: 0)
        own.add(times: vector)
        entries.append(Entry(vector: own, client: client, weight: weight, factor: factor))
    }

    func finish(round: UInt64, by worker: RankWorker) -> Vector {
        let (honest, lying) = (entries.filter { $0.client < firstLiar }, entries.filter { $0.client >= firstLiar })
        let all = honest + lying
        entries = []
        if let attack, !lying.isEmpty {
            ByzantineAttack(liars: lying.count, attack.kind).forge(all.map(\.vector), step: round, seed: seed)
        }
        for entry in all where entry.factor != 1 { entry.vector.scale(by: entry.factor) }
        if let rule {
            if !rule.apply(to: all.map(\.vector), updating: result, scratch: scratch) { worker.unconvergedSteps += 1 }
            return result
        }
        let total = all.reduce(0) { $0 + $1.weight }
        result.fill(with: 0)
        for entry in all { result.add(entry.weight / total, times: entry.vector) }
        return result
    }
}
