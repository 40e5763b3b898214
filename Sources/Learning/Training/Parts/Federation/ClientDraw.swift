// Draws the clients of a round.

internal import Kernels
internal import Platform

/// Samples m of N workers for each round. Each set of m workers is equally likely.
struct ClientDraw: Sendable {
    /// The share of the workers that the setting `participants` asks for.
    let share: Double
    /// The number m of workers in a round.
    let count: Int
    private let workers: Int
    private let seed: UInt64

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        share = try settings.positiveNumber("participants", upTo: 1) ?? 1
        count = max(1, Int((share * Double(run.workers)).rounded()))
        workers = run.workers
        seed = run.options.seed
    }

    /// The ranks of a round's clients, in ascending order. They are drawn with Floyd's algorithm.
    func clients(inRound round: UInt64) -> [Int] {
        var stream = RandomStream(seed: seed, for: .gossipPartner, step: round)
        var chosen: Set<Int> = []
        for highest in workers - count..<workers {
            let rank = Int(stream.next(upperBound: UInt64(highest + 1)))
            let isNew = chosen.insert(rank).inserted
            if !isNew { chosen.insert(highest) }
        }
        return chosen.sorted()
    }
}
