// Combines the vectors that the clients of a round have sent. Only one thread at a time runs this code: the server's
// thread, or the thread that holds the server's lock.

internal import Messaging
internal import Platform

/// Aggregates the clients' vectors, by their mean or by a robust rule.
protocol ClientMean: AnyObject, Sendable {
    /// Adds a client's vector, multiplied by `factor`. `weight` is its weight in the mean.
    func add(_ vector: Span<Float>, of client: Int, weight: Float, factor: Float)

    /// Combines the vectors that were added since the last call. The result is valid until the next `add`. If a robust
    /// rule does not converge, that is counted in `worker`.
    func finish(round: UInt64, by worker: RankWorker) -> Vector
}

/// The weighted mean. It keeps only a running sum of the vectors.
final class WeightedMean: ClientMean, @unchecked Sendable {
    // Sendable: only one thread at a time uses it, ordered by messages or by a lock.

    private let sum: Vector
    /// 0 until the first vector of a round is added.
    private var totalWeight = 0.0

    init(count: Int) throws(InputError) { sum = try Vector(count: count) }

    func add(_ vector: Span<Float>, of client: Int, weight: Float, factor: Float) {
        if totalWeight == 0 { sum.fill(with: 0) }
        sum.add(weight * factor, times: vector)
        totalWeight += Double(weight)
    }

    func finish(round: UInt64, by worker: RankWorker) -> Vector {
        sum.scale(by: Float(1 / totalWeight))
        totalWeight = 0
        return sum
    }
}

/// Keeps all vectors of a round, so that those of Byzantine clients can be forged, and a robust rule can compare them.
///
/// Robust rules ignore the weights, because a Byzantine client could claim any number of rows.
final class InspectedMean: ClientMean, @unchecked Sendable {
    // Sendable: only one thread at a time uses it, ordered by messages or by a lock.

    private struct Entry {
        let vector: Vector
        let client: Int
        let weight, factor: Float
    }

    /// The robust rule; nil for the weighted mean.
    private let rule: (any RobustRule)?
    private let attack: ByzantineAttack?
    /// The clients from this rank on are Byzantine.
    private let firstByzantineRank: Int
    private let seed: UInt64
    private let vectors: [Vector]
    private let result, scratch: Vector
    private var entries: [Entry] = []

    /// Prepares for rounds of `clients` vectors. The rule must tolerate the mean number of Byzantine clients in a
    /// round, rounded up.
    init(for run: RunPlan, clients: Int) throws(InputError) {
        let exchange = run.options.exchange
        let d = run.problem.parameterCount
        try exchange.attack?.check(workers: run.workers)
        let byzantineCount = exchange.attack?.liars ?? 0
        let byzantinePerRound = (byzantineCount * clients + run.workers - 1) / run.workers
        // If clients never wait, a fast one can send all vectors of a round.
        let mayRepeatClients = run.options.algorithm.facts.evaluates.countsUpdates
        let mostPerRound = mayRepeatClients && byzantineCount > 0 ? clients : min(byzantineCount, clients)
        let aggregation = exchange.aggregate ?? .mean
        do {
            let made = try aggregation.make(workers: clients, liars: byzantinePerRound, mostLiars: mostPerRound)
            rule = aggregation == .mean ? nil : made
        } catch {
            throw InputError(at: error.place, found: error.found + " in a round", expected: error.expected)
        }
        attack = exchange.attack
        firstByzantineRank = run.workers - byzantineCount
        seed = run.options.seed
        vectors = try (0..<clients).map { _ throws(InputError) in try Vector(count: d) }
        result = try Vector(count: d)
        scratch = try Vector(count: d)
    }

    func add(_ vector: Span<Float>, of client: Int, weight: Float, factor: Float) {
        let copy = vectors[entries.count]
        copy.fill(with: 0)
        copy.add(times: vector)
        entries.append(Entry(vector: copy, client: client, weight: weight, factor: factor))
    }

    func finish(round: UInt64, by worker: RankWorker) -> Vector {
        let honest = entries.filter { $0.client < firstByzantineRank }
        let byzantine = entries.filter { $0.client >= firstByzantineRank }
        // `forge` expects the Byzantine vectors at the end.
        let all = honest + byzantine
        entries = []
        if let attack, !byzantine.isEmpty {
            ByzantineAttack(liars: byzantine.count, attack.kind).forge(all.map(\.vector), step: round, seed: seed)
        }
        for entry in all where entry.factor != 1 { entry.vector.scale(by: entry.factor) }
        if let rule {
            if !rule.apply(to: all.map(\.vector), updating: result, scratch: scratch) { worker.unconvergedSteps += 1 }
            return result
        }
        let totalWeight = all.reduce(0) { $0 + $1.weight }
        result.fill(with: 0)
        for entry in all { result.add(entry.weight / totalWeight, times: entry.vector) }
        return result
    }
}
