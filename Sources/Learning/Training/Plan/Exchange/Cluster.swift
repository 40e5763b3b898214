// Prices exchanges, and finds the fastest. Training, the benchmarks and the advice all ask this code.

package import Collectives
package import Messaging
package import Platform
package import SwitchModel

/// N workers on a modelled network, which compute between their exchanges.
package struct Cluster {
    private let workers: Int
    private let cost: NetworkCost
    private let computeSeconds: Double
    private let straggler: Straggler
    /// The operations that one simulation should not exceed. The default suffices to choose among exchanges.
    package var mostOperations = 100_000

    /// Times within this factor differ only by rounding.
    private static let roundingTolerance = 1 + 1e-6

    /// A random `straggler` is ignored, so that no choice depends on a seed.
    package init(workers: Int, over cost: NetworkCost, computeSeconds: Double, straggler: Straggler = .none) {
        self.workers = workers
        self.cost = cost.placingServers(after: workers)
        self.computeSeconds = computeSeconds
        self.straggler = straggler.isDrawn ? .none : straggler
    }

    /// Each worker's slowdown.
    package var factors: [Double] { (0..<workers).map { straggler.factor(rank: $0, step: 0) } }

    /// The time from one step to the next in a long run, and the bytes of a step.
    package func price(of programs: [any RankPrograms]) -> ExchangePrice {
        var pricing = StepPricing(
            shape: ExchangeShape(), workers: workers, rankCount: programs[0].rankCount, cost: cost,
            computeSeconds: computeSeconds, straggler: straggler, codecSecondsPerMegabyte: 0)
        pricing.mostOperations = mostOperations
        return pricing.price(of: programs)
    }

    /// The fastest of some exchanges, and the seconds of a step with it. Of equally fast ones, it is the first.
    /// `codingSeconds` is the time to encode or decode a megabyte. `surcharge` adds seconds to an exchange.
    package func fastest(
        among exchanges: [Exchange], for workload: Workload, codingSeconds: Double = 0,
        surcharge: (Exchange) -> Double = { _ in 0 }
    ) throws(InputError) -> (exchange: Exchange, seconds: Double) {
        let factors = factors
        let contenders = try exchanges.indices.map { index throws(InputError) in
            let programs = try exchanges[index].programs(
                for: workload, workers: workers, codecSecondsPerMegabyte: codingSeconds, factors: factors)
            return (index: index, programs: programs, least: leastSeconds(of: programs) + surcharge(exchanges[index]))
        }
        var best = (index: 0, seconds: Double.infinity)
        func wins(_ index: Int, with seconds: Double) -> Bool {
            index < best.index
                ? seconds <= Self.roundingTolerance * best.seconds : Self.roundingTolerance * seconds < best.seconds
        }
        // A simulation can take long, so it is made only if the exchange could still win.
        for (index, programs, least) in contenders.sorted(by: { $0.least < $1.least }) where wins(index, with: least) {
            let seconds = max(0, price(of: [programs]).seconds - computeSeconds) + surcharge(exchanges[index])
            if wins(index, with: seconds) { best = (index, seconds) }
        }
        return (exchanges[best.index], computeSeconds + best.seconds)
    }

    /// A lower bound on the time that an exchange adds to a step. Overlap saves at most half of a single exchange.
    private func leastSeconds(of programs: any RankPrograms) -> Double {
        programs.formula(over: cost)?.seconds
            ?? Timeline(running: programs, cost: cost, keepingPassages: false).programsEnd / 2
    }

    /// The index of the first of the shortest times, apart from rounding.
    package static func indexOfFastest(_ seconds: [Double]) -> Int {
        let least = seconds.min() ?? 0
        return seconds.firstIndex { $0 <= roundingTolerance * least } ?? 0
    }
}
