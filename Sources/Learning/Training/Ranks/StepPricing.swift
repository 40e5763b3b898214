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

    private var cluster: Cluster {
        Cluster(
            workers: workers, cost: cost, computeSeconds: busySeconds, straggler: straggler, period: shape.period,
            isInStep: shape.isInStep, computeShares: shape.computeShares, mostOperations: .max)
    }

    private var factors: [Double] { cluster.factors }
    /// Whether asynchronous workers update in round-robin order. The formulas for their time assume that.
    private var isRoundRobin: Bool { cluster.areEquallyFast && cost.links == nil }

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
        return (cluster.iterations(programs).seconds(iterations: exchanges, over: cost) + trailingSeconds)
            / Double(steps)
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
        if let programs = programs(factors) { return cluster.price(of: programs) }
        return rankCount == 1 ? ExchangePrice(seconds: serialStepSeconds, megabytes: 0) : nil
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
