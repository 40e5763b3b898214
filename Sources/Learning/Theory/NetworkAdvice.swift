internal import Collectives
internal import Compression
internal import Glibc
internal import Measurement
package import Messaging
package import Platform
package import SwitchModel
package import Training

/// Predicts the cost of candidates (ways to train) for a model of a given size.
package struct NetworkAdvice {
    let parameters: Int
    /// Seconds that a worker takes for one minibatch gradient, unless it is slow.
    let computeSeconds: Double
    private let codecSecondsPerMegabyte: Double?
    /// The data and the rows of a minibatch, if the model that is trained has the size of `parameters`.
    package var data: (problem: any MinibatchProblem, batchSize: Int)?
    /// For each codec's description, the measured time that was used last.
    private(set) var codingTimes: [String: CodingTime] = [:]
    /// All measured codec times, by the description of the codec and the number of workers.
    private var timesByWorkers: [String: [Int: CodingTime]] = [:]

    /// `codecSecondsPerMegabyte` is the time to encode or decode a megabyte of floats; nil to measure each codec here.
    package init(parameters: Int, computeSeconds: Double, codecSecondsPerMegabyte: Double? = nil) {
        self.parameters = parameters
        self.computeSeconds = computeSeconds
        self.codecSecondsPerMegabyte = codecSecondsPerMegabyte
    }

    /// The virtual clock of a candidate on a network. Its codec time is that of N `workers`, each of which encodes the
    /// vector in N chunks.
    package mutating func clock(
        for candidate: Candidate, workers: Int, over cost: NetworkCost, straggler: Straggler = .none
    ) throws(InputError) -> ClockOptions {
        var clock = ClockOptions()
        clock.kind = .virtual(cost)
        clock.computeSeconds = computeSeconds
        clock.straggler = straggler
        if let codec = candidate.codec {
            clock.codecTime = .perMegabyte(seconds: try codingSeconds(codec, workers: workers))
        }
        return clock
    }

    /// The codec's seconds per megabyte of floats, as given by the caller or else measured. Measured times are rounded,
    /// so that the advice is reproducible.
    mutating func codingSeconds(_ codec: CodecConfiguration, workers: Int) throws(InputError) -> Double {
        if let codecSecondsPerMegabyte { return codecSecondsPerMegabyte }
        let name = codec.description
        let time =
            if let known = timesByWorkers[name]?[workers] { known } else {
                try codec.codingTime(parameters: parameters, workers: workers)
            }
        timesByWorkers[name, default: [:]][workers] = time
        codingTimes[name] = time
        return time.secondsPerMegabyte.roundedToStep
    }

    /// The cost of an iteration with N `workers`.
    package mutating func price(
        _ candidate: Candidate, workers: Int, over cost: NetworkCost, straggler: Straggler = .none
    ) throws(InputError) -> IterationCost {
        if straggler.isDrawn, let period = candidate.longPeriod {
            // With random slowdowns and long periods, a simulation would have to draw the times of a thousand periods.
            // Instead, take the cost without slowdowns and add the mean wait for the slowest worker.
            let factor = Self.slowestFactor(straggler, workers: workers, period: period)
            return try price(candidate, workers: workers, over: cost).delayed(by: (factor - 1) * computeSeconds)
        }
        if let data, dependsOnData(candidate) {
            return try IterationCost(
                of: candidate, on: data.problem, batchSize: data.batchSize, workers: workers,
                clock: clock(for: candidate, workers: workers, over: cost, straggler: straggler))
        }
        // Streaming DiLoCo exchanges the model in fragments, while the workers continue to compute.
        if let (plain, fragments, delay, period) = try candidate.streaming() {
            var options = TrainingOptions(candidate.algorithm)
            options.clock.kind = .virtual(cost)
            // The forecast is called only so that it throws for settings that a real run would refuse.
            _ = try TrainingRun.forecast(problem: ModelSize(parameters: parameters), workers: workers, options: options)
            // Use a formula, because a measuring run would take 16 long periods on every worker.
            let slowest = (0..<workers).map { straggler.factor(rank: $0, step: 0) }.max() ?? 1
            return try IterationCost(
                of: plain, parameters: max(1, parameters / fragments), workers: workers,
                clock: clock(for: candidate, workers: workers, over: cost, straggler: straggler),
                exchange: candidate.exchangeOptions
            ).streamed(fragments: fragments, delay: delay, period: period, stepSeconds: slowest * computeSeconds)
        }
        return try IterationCost(
            of: candidate.algorithm, parameters: parameters, workers: workers,
            clock: clock(for: candidate, workers: workers, over: cost, straggler: straggler),
            exchange: candidate.exchangeOptions)
    }

    /// Whether the size of the model does not tell that of the messages. Long periods send whole models in any case.
    private func dependsOnData(_ candidate: Candidate) -> Bool {
        guard let data, candidate.longPeriod == nil else { return false }
        return data.problem.hasSparseGradients || candidate.hasLayeredCodec
    }

    /// The name of the fastest AllReduce without a codec.
    func fastestSum(workers: Int, over cost: NetworkCost) throws(InputError) -> String {
        if let data, data.problem.hasSparseGradients {
            var options = TrainingOptions(Algorithm(GradientAggregation.self))
            options.batchSize = data.batchSize
            options.clock.kind = .virtual(cost)
            let forecast = try TrainingRun.forecast(problem: data.problem, workers: workers, options: options)
            if let chosen = forecast.chosenCollective { return chosen }
        }
        return try fastestDenseSum(workers: workers, over: cost).exchange.name
    }

    private func fastestDenseSum(workers: Int, over cost: NetworkCost) throws(InputError)
        -> (exchange: Exchange, seconds: Double)
    {
        try Cluster(workers: workers, over: cost, computeSeconds: computeSeconds).fastest(
            among: Exchange.all(workers: workers, over: cost), for: Workload(count: parameters))
    }

    /// The mean factor by which the slowest worker lengthens a period of `period` steps. The mean is taken over as many
    /// periods as fit into 2,048 steps.
    private static func slowestFactor(_ straggler: Straggler, workers: Int, period: Int) -> Double {
        let periods = max(1, 2_048 / period)
        var total = 0.0
        for index in 0..<periods {
            let steps = UInt64(index * period)..<UInt64((index + 1) * period)
            var slowest = 0.0
            for rank in 0..<workers {
                let time: Double = steps.reduce(0) { $0 + straggler.factor(rank: rank, step: $1) }
                slowest = max(slowest, time)
            }
            total += slowest
        }
        return total / Double(periods * period)
    }

    /// The networks on which a candidate takes less time per gradient than the fastest synchronous candidate.
    package enum BreakEven: Sendable, Equatable {
        case belowBytesPerSecond(Double)
        case aboveLatencySeconds(Double)
        case always, never
    }

    /// Finds the break-even point of a candidate. For compression, this is the bandwidth below which it saves time,
    /// coding included. For gossip, it is the latency above which it saves time.
    ///
    /// All other properties of the network come from `cost`, and all workers are equally fast. Returns nil for other
    /// relaxations, for networks whose links differ, and for messages that depend on the data.
    package mutating func breakEven(
        _ candidate: Candidate, workers: Int, over cost: NetworkCost
    ) throws(InputError) -> BreakEven? {
        guard cost.links == nil, !dependsOnData(candidate) else { return nil }
        /// The candidate's seconds per gradient minus those of the fastest synchronous candidate. As a function of the
        /// latency or of the seconds per megabyte, it is piecewise linear.
        func extraSeconds(_ cost: NetworkCost) throws(InputError) -> Double {
            let least = try fastestDenseSum(workers: workers, over: cost).seconds
            // A synchronous iteration uses one gradient of each worker.
            return try price(candidate, workers: workers, over: cost).secondsPerGradient - least / Double(workers)
        }
        /// Finds the value of a network parameter at which `extraSeconds` is zero, by the false position method. The
        /// search runs from `fastest`, the value for the fastest network, to `slowest`, the value for the slowest.
        ///
        /// Returns infinity if the candidate already saves time at `fastest`, and nil if it still saves no time at
        /// `slowest`.
        func boundary(
            _ fastest: Double, _ slowest: Double, _ network: (Double) throws(InputError) -> NetworkCost
        ) throws(InputError) -> Double? {
            var losing = (x: fastest, extra: try extraSeconds(network(fastest)))
            var winning = (x: slowest, extra: try extraSeconds(network(slowest)))
            if losing.extra < 0 { return .infinity }
            // Gains below 0.1% are ignored.
            let candidateSeconds = try price(candidate, workers: workers, over: network(slowest)).secondsPerGradient
            if winning.extra >= -1e-3 * candidateSeconds { return nil }
            var previousX = losing.x
            var iterations = 0
            while true {
                // If false position converges slowly, fall back to bisection, which always converges.
                iterations += 1
                let midpoint = (losing.x + winning.x) / 2
                let secantZero = (losing.x * winning.extra - winning.x * losing.extra) / (winning.extra - losing.extra)
                let x = iterations > 60 ? midpoint : secantZero
                let extraAtX = try extraSeconds(network(x))
                guard abs(x - previousX) > 1e-4 * abs(x) else { return x }
                previousX = x
                // The Illinois variant: halve the value at the retained endpoint, so that it does not get stuck.
                if extraAtX < 0 {
                    winning = (x, extraAtX)
                    losing.extra /= 2
                } else {
                    losing = (x, extraAtX)
                    winning.extra /= 2
                }
            }
        }
        switch candidate.relaxation {
        case .compression:
            // Searches the seconds per megabyte, from 10 Tbit/s down to 100 kbit/s.
            let found = try boundary(8e-7, 80) { seconds throws(InputError) in
                try NetworkCost(latencySeconds: cost.latencySeconds, secondsPerMegabyte: seconds, ports: cost.ports)
            }
            guard let secondsPerMegabyte = found else { return .never }
            return secondsPerMegabyte.isInfinite ? .always : .belowBytesPerSecond(1e6 / secondsPerMegabyte)
        case .decentralization:
            // Searches the latency, from 1 ns to 10 s.
            let found = try boundary(1e-9, 10) { latency throws(InputError) in
                try NetworkCost(
                    latencySeconds: latency, secondsPerMegabyte: cost.secondsPerMegabyte, ports: cost.ports)
            }
            guard let latency = found else { return .never }
            return latency.isInfinite ? .always : .aboveLatencySeconds(latency)
        case .none, .asynchrony, .rareAverages: return nil
        }
    }

    /// Candidates count as equally fast if their time per gradient is within this factor of the shortest time.
    package static let slack = 1.25

    /// The index of the mildest candidate whose time per gradient is at most `slack` times the shortest. `seconds` has
    /// the times in the order of the candidates.
    ///
    /// A relaxation that gains little time is not recommended, because it may need more gradients, and only training
    /// can tell how many.
    package static func choice(_ seconds: [Double]) -> Int {
        let fastest = seconds.min() ?? 0
        return seconds.firstIndex { $0 <= slack * fastest } ?? 0
    }
}

extension Double {
    /// This positive number, rounded to 1, 1.25, 1.6, 2, 2.5, 3.15, 4, 5, 6.3 or 8 times a power of ten.
    ///
    /// Repeated measurements of a time differ by a few percent. With rounded times, the advice rarely changes.
    package var roundedToStep: Double {
        guard self > 0, isFinite else { return self }
        let step = Int((10 * log10(self)).rounded())
        let power = Int((Double(step) / 10).rounded(.down))
        // The factors are 10^(k / 10) for k from 0 to 9, rounded.
        let factor = [1, 1.25, 1.6, 2, 2.5, 3.15, 4, 5, 6.3, 8][step - 10 * power]
        // Divides by 10^n instead of multiplying by 10^-n, which has no exact representation.
        return power < 0 ? factor / pow(10, Double(-power)) : factor * pow(10, Double(power))
    }
}
