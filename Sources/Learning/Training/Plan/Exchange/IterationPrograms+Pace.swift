// Predicts the time of many iterations from a simulation of the first ones.

internal import SwitchModel

extension IterationPrograms {
    /// The seconds that `iterations` iterations take, from a common start until the last rank has finished.
    /// `iterations` must be at least 1.
    ///
    /// Iterations overlap if some ranks can continue before others, such as the worker that a server answers first. So
    /// n iterations can take less than n times the first one.
    ///
    /// At most 64 iterations are simulated, and fewer if they would have more than 4 million operations. Later
    /// iterations are assumed to take as long as those in the second half of the simulation.
    func seconds(iterations: Int, over cost: NetworkCost) -> Double {
        let simulated = simulatedCount(64)
        if iterations <= simulated { return timeline(iterations, cost).programsEnd }
        return SteadyPace(of: simulated) { timeline($0, cost).programsEnd }.seconds(of: iterations)
    }

    /// The seconds per iteration in a long run, and the megabytes (10^6 bytes) sent per iteration.
    ///
    /// Simulates `iterations` iterations, or fewer if they would have more than 4 million operations. The time is the
    /// mean over the second half of them.
    ///
    /// If all workers are equally fast (`areAlike`) and finish the first iteration together, all iterations take the
    /// same time, so only one is simulated.
    func steady(over cost: NetworkCost, iterations: Int, areAlike: Bool) -> (seconds: Double, megabytes: Double) {
        if areAlike {
            let first = timeline(1, cost)
            let finishTogether = first.programsEnd - first.firstProgramEnd <= 1e-6 * first.programsEnd
            if finishTogether { return (first.programsEnd, first.megabytes) }
        }
        var megabytes = 0.0
        let pace = SteadyPace(of: simulatedCount(iterations)) { count in
            let timeline = timeline(count, cost)
            megabytes = timeline.megabytes / Double(count)
            return timeline.programsEnd
        }
        return (pace.step, megabytes)
    }

    /// Like `steady`, for synchronous workers with random computation times. `slowest` returns the longest computation
    /// of an iteration.
    ///
    /// If only a few iterations can be simulated, their mean would be noisy. In that case the simulation only measures
    /// the extra time of the exchange. This is added to the mean of `slowest` over all iterations.
    func steady(
        over cost: NetworkCost, iterations: Int, slowest: (_ iteration: Int) -> Double
    ) -> (seconds: Double, megabytes: Double) {
        if simulatedCount(iterations) == iterations {
            return steady(over: cost, iterations: iterations, areAlike: false)
        }
        /// The mean over the second half of `count` iterations, the half that `steady` measures.
        func meanSlowest(_ count: Int) -> Double {
            (count / 2..<count).reduce(0) { $0 + slowest($1) } / Double(count - count / 2)
        }
        let few = max(2, simulatedCount(iterations) / 8)
        let simulated = steady(over: cost, iterations: few, areAlike: false)
        let exchangeSeconds = simulated.seconds - meanSlowest(few)
        return (exchangeSeconds + meanSlowest(iterations), simulated.megabytes)
    }

    /// The number of iterations to simulate. This is `iterations`, reduced if they would have more than 4 million
    /// operations in total. It is at least 2.
    private func simulatedCount(_ iterations: Int) -> Int {
        max(2, min(iterations, 4_000_000 / operationCount))
    }

    private func timeline(_ iterations: Int, _ cost: NetworkCost) -> Timeline {
        var programs = self
        programs.iterations = iterations
        return Timeline(running: programs, cost: cost, keepingPassages: false)
    }
}
