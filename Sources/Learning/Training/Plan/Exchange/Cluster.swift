// Prices exchanges, and finds the fastest. Training, the benchmarks and the advice all ask this code.

package import Collectives
package import Messaging
package import Platform
package import SwitchModel

/// N workers on a modelled network, which compute between their exchanges.
package struct Cluster {
    let workers: Int
    let cost: NetworkCost
    /// The seconds of a step's computation, for a worker that is not slow.
    let computeSeconds: Double
    let straggler: Straggler
    /// These three are those of an `ExchangeShape`.
    var period = 1
    var isInStep = false
    var computeShares = [1.0]
    /// The operations that one simulation should not exceed, unless it would have too few steps. The default suffices to
    /// choose among exchanges.
    package var mostOperations = 100_000

    /// Times within this factor differ only by rounding.
    private static let roundingTolerance = 1 + 1e-6
    private static let fewestIterations = 8

    /// Each worker's slowdown at step 0. It applies to all steps unless the factors are random.
    package var factors: [Double] { (0..<workers).map { straggler.factor(rank: $0, step: 0) } }
    var areEquallyFast: Bool { !straggler.isDrawn && Set(factors).count == 1 }

    /// Iterations that each consist of the computation between two exchanges, and one exchange.
    func iterations(_ exchange: [any RankPrograms]) -> IterationPrograms {
        IterationPrograms(exchange, workers: workers, shares: computeShares, computeSeconds: computation)
    }

    /// The seconds that a rank computes between two exchanges, which are `period` steps apart.
    private var computation: @Sendable (_ rank: Int, _ iteration: Int) -> Double {
        { [period, straggler, computeSeconds] rank, iteration in
            guard straggler.isDrawn else {
                return straggler.factor(rank: rank, step: 0) * computeSeconds * Double(period)
            }
            return (0..<period).reduce(0) {
                $0 + straggler.factor(rank: rank, step: UInt64(iteration * period + $1)) * computeSeconds
            }
        }
    }

    /// The time from one step to the next in a long run, and the bytes of a step: by a formula if that is exact, and
    /// otherwise by a simulation.
    package func price(of programs: [any RankPrograms]) -> ExchangePrice {
        let period = Double(period)
        if areEquallyFast, programs.count == 1, let exchange = programs[0].formula(over: cost), exchange.isExact {
            return ExchangePrice(
                seconds: factors[0] * computeSeconds + exchange.seconds / period, megabytes: exchange.megabytes / period
            )
        }
        let all = iterations(programs)
        let computation = computation
        func slowest(_ iteration: Int) -> Double { (0..<workers).reduce(0) { max($0, computation($1, iteration)) } }
        let count = min(averagedIterations, max(Self.fewestIterations, mostOperations / all.operationCount))
        // Neighbours that exchange models in step with each other do not wait for the slowest rank overall.
        let waitsForAll = !isInStep && (programs[0] is PatternPrograms || programs[0] is CompressedPrograms)
        let (seconds, megabytes) =
            straggler.isDrawn && waitsForAll
            ? all.steady(over: cost, iterations: count, slowest: slowest)
            : all.steady(over: cost, iterations: count, areAlike: areEquallyFast)
        return ExchangePrice(seconds: seconds / period, megabytes: megabytes / period)
    }

    /// The number of iterations over which a price averages. Even equally fast workers need many: if two messages
    /// reach a port at the same time, rounding decides which one is first, and the other is a whole message later.
    private var averagedIterations: Int {
        if straggler.isDrawn { return 1_000 }
        if mostOperations < .max { return max(32, 256 / workers) }
        return areEquallyFast ? max(48, 4_096 / workers) : 512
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

extension Cluster {
    /// Workers that exchange after each step. A random `straggler` is ignored, so that no choice depends on a seed.
    package init(workers: Int, over cost: NetworkCost, computeSeconds: Double, straggler: Straggler = .none) {
        self.init(
            workers: workers, cost: cost.placingServers(after: workers), computeSeconds: computeSeconds,
            straggler: straggler.isDrawn ? .none : straggler)
    }
}
