// Predicts how long a step takes, for comparison with runs and for forecasts. It uses the switch model, in which a
// message occupies a port at its sender and at its receiver.

internal import Collectives
internal import Messaging
internal import SwitchModel

/// Predicts the time of a step, in which workers first compute and then exchange messages.
struct StepPricing {
    let shape: ExchangeShape
    /// N, the number of workers.
    let workers: Int
    let rankCount: Int
    let cost: NetworkCost
    /// Seconds for one minibatch, for a worker that is not slow.
    let computeSeconds: Double
    let straggler: Straggler
    let codecSecondsPerMegabyte: Double
    /// A worker from the run that is being priced; nil without a run.
    var worker: RankWorker?
    /// The operations that a simulation of steady steps should not exceed, unless it would have too few steps.
    var mostOperations = Int.max

    /// The slowdown factor of each worker at step 0. It applies to all steps unless factors are random.
    private var factors: [Double] { (0..<workers).map { straggler.factor(rank: $0, step: 0) } }
    /// Whether all workers are equally fast in all steps.
    private var areEquallyFast: Bool { !straggler.isDrawn && factors.allSatisfy { $0 == factors[0] } }
    /// Whether asynchronous workers update in round-robin order. The formulas for their time assume that.
    private var isRoundRobin: Bool { areEquallyFast && cost.links == nil }

    /// The seconds that a worker is busy in one step, unless it is a straggler.
    private var busySeconds: Double { computeSeconds + shape.stageSeconds }

    /// Seconds for a step of a single rank, which computes the gradients of all N workers in turn.
    private var serialStepSeconds: Double { Double(workers) * factors[0] * busySeconds }

    /// Seconds of computation from one exchange to the next, if all workers are alike.
    private var secondsBetweenExchanges: Double { factors[0] * busySeconds * Double(shape.period) }

    /// The sends and receives of one exchange; nil if the algorithm does not describe them.
    private func programs(_ factors: [Double]) -> [any RankPrograms]? {
        shape.programs?(
            worker, ExchangeShape.CodingPrice(secondsPerMegabyte: codecSecondsPerMegabyte, factors: factors)) ?? nil
    }

    /// Iterations that each consist of the computation between two exchanges, and one exchange.
    private func iterations(_ exchange: [any RankPrograms]) -> IterationPrograms {
        IterationPrograms(exchange, workers: workers, shares: shape.computeShares, computeSeconds: computation)
    }

    /// The seconds that a rank computes between two exchanges, which are `shape.period` steps apart.
    private var computation: @Sendable (_ rank: Int, _ iteration: Int) -> Double {
        let period = shape.period
        let straggler = straggler
        let seconds = busySeconds
        return { rank, iteration in
            guard straggler.isDrawn else { return straggler.factor(rank: rank, step: 0) * seconds * Double(period) }
            return (0..<period).reduce(0) {
                $0 + straggler.factor(rank: rank, step: UInt64(iteration * period + $1)) * seconds
            }
        }
    }

    // MARK: Runs of a given length

    /// The mean seconds per step in a run of `steps` steps, which must be at least 1. A step consists of the workers'
    /// computation and the exchange. Nil if the switch model has no program for the exchange.
    func seconds(steps: Int) -> Double? {
        let factors = factors
        if shape.isAsynchronous {
            return isRoundRobin ? secondsPerUpdate(updates: steps, gradientSeconds: secondsBetweenExchanges) : nil
        }
        guard let programs = programs(factors) else { return rankCount == 1 ? serialStepSeconds : nil }
        let (exchanges, stepsAfterLastExchange) = steps.quotientAndRemainder(dividingBy: shape.period)
        let trailingSeconds = Double(stepsAfterLastExchange) * (factors.max() ?? 1) * busySeconds
        if exchanges == 0 { return trailingSeconds / Double(steps) }
        return (iterations(programs).seconds(iterations: exchanges, over: cost) + trailingSeconds) / Double(steps)
    }

    /// For asynchronous workers that are all equally fast.
    private func secondsPerUpdate(updates: Int, gradientSeconds: Double) -> Double? {
        guard let servers = shape.servers else {
            return shape.pattern.map {
                $0.closedForm(
                    workers: workers, megabytes: Double(shape.bytes) / 1e6, over: cost, updates: updates,
                    computeSeconds: gradientSeconds
                ).seconds / Double(updates)
            }
        }
        if servers.isEven || updates <= Self.simulatedRounds * workers {
            return totalSeconds(updates: updates, at: servers, gradientSeconds) / Double(updates)
        }
        return steadyPace(of: servers, gradientSeconds).seconds(of: updates) / Double(updates)
    }

    /// The rounds of N updates to simulate for servers with unequal chunks of the model. After this many rounds, the
    /// workers reach the servers in a steady order.
    private static let simulatedRounds = 60

    private func steadyPace(of servers: ServerLoads, _ gradientSeconds: Double) -> SteadyPace {
        // The closed form has no warm-up phase, so two rounds suffice for equal chunks.
        SteadyPace(of: (servers.isEven ? 2 : Self.simulatedRounds) * workers) {
            totalSeconds(updates: $0, at: servers, gradientSeconds)
        }
    }

    /// Seconds for all updates together. If chunks are unequal, only a simulation shows which worker waits for which.
    private func totalSeconds(updates: Int, at servers: ServerLoads, _ gradientSeconds: Double) -> Double {
        let closed = servers.closedForm(
            workers: workers, over: cost, updates: updates, computeSeconds: gradientSeconds)
        if let closed { return closed.seconds }
        let programs = servers.programs(workers: workers, updates: updates) { _, _ in gradientSeconds }
        return Timeline(running: programs, cost: cost, keepingPassages: false).makespan
    }

    // MARK: Long runs

    /// Seconds from one step to the next in a long run, and megabytes (10^6 bytes) sent in one step. Nil if the model
    /// has no program for the exchange.
    ///
    /// All chunks are assumed to have the same length; they differ by one float at most.
    func forecast() -> ExchangePrice? {
        if shape.isAsynchronous && rankCount > 1 { return isRoundRobin ? forecastOfUpdate() : nil }
        if let programs = programs(factors) { return price(of: programs) }
        return rankCount == 1 ? ExchangePrice(seconds: serialStepSeconds, megabytes: 0) : nil
    }

    /// The price of a step with these messages: by a formula if that is exact, and otherwise by a simulation.
    func price(of programs: [any RankPrograms]) -> ExchangePrice {
        let period = Double(shape.period)
        if areEquallyFast, programs.count == 1, let exchange = programs[0].formula(over: cost), exchange.isExact {
            return ExchangePrice(
                seconds: factors[0] * busySeconds + exchange.seconds / period, megabytes: exchange.megabytes / period)
        }
        let all = iterations(programs)
        let computation = computation
        func slowest(_ iteration: Int) -> Double { (0..<workers).reduce(0) { max($0, computation($1, iteration)) } }
        let count = min(averagedIterations, max(Self.fewestIterations, mostOperations / all.operationCount))
        // Neighbours that exchange models in step with each other do not wait for the slowest rank overall.
        let waitsForAll = !shape.isInStep && (programs[0] is PatternPrograms || programs[0] is CompressedPrograms)
        let (seconds, megabytes) =
            straggler.isDrawn && waitsForAll
            ? all.steady(over: cost, iterations: count, slowest: slowest)
            : all.steady(over: cost, iterations: count, areAlike: areEquallyFast)
        return ExchangePrice(seconds: seconds / period, megabytes: megabytes / period)
    }

    private static let fewestIterations = 8

    /// The number of iterations over which a forecast averages. Even equally fast workers need many: if two messages
    /// reach a port at the same time, rounding decides which one is first, and the other is a whole message later.
    private var averagedIterations: Int {
        if straggler.isDrawn { return 1_000 }
        if mostOperations < .max { return max(32, 256 / workers) }
        return areEquallyFast ? max(48, 4_096 / workers) : 512
    }

    /// Seconds and megabytes per update, for asynchronous workers that are all alike.
    private func forecastOfUpdate() -> ExchangePrice? {
        guard let servers = shape.servers else { return nil }
        // An update has one push and one pull at each server.
        return ExchangePrice(
            seconds: steadyPace(of: servers, secondsBetweenExchanges).step,
            megabytes: 2 * servers.megabytes.reduce(0, +))
    }
}
