internal import Collectives
package import Compression
package import Messaging
package import Platform
package import SwitchModel
package import Training

/// Compares all candidates (ways to train) on a network, to choose between relaxations as in section 6.5 of the book.
///
/// A candidate's time to the target loss is its iterations times their `price` on the network. The iterations come from
/// "free" runs, in which messages take no time. The synchronous candidates are also called exact.
package struct Advisor {
    private var advice: NetworkAdvice
    private var runs: TargetRuns?
    private let straggler: String?
    private let seed: UInt64
    /// Restricts the candidates to those that run one of these algorithms; nil for all.
    package var algorithms: [Algorithm]?
    /// The codecs of the compressing candidates; nil for the usual ones.
    package var codecs: [CodecConfiguration]?

    /// - `advice`: predicts the cost of an iteration.
    /// - `runs`: trains on the data until a target loss. If nil, candidates are compared by their time per gradient.
    /// - `straggler`: which workers are slow, in the notation of `Straggler`; not a trace.
    package init(_ advice: NetworkAdvice, runs: TargetRuns?, straggler: String? = nil, seed: UInt64) {
        self.advice = advice
        self.runs = runs
        self.straggler = straggler
        self.seed = seed
    }

    /// The results for one candidate.
    package struct Row {
        package let candidate: Candidate
        package let price: IterationCost
        /// The seconds per gradient of the fastest synchronous candidate on the same network.
        package let exactSecondsPerGradient: Double
        /// Seconds to encode or decode a megabyte of floats, as included in `price`; nil without a codec.
        package let codingSeconds: Double?
        /// The coding time as measured on this machine, before rounding; nil if the caller supplied the time.
        package let codingTime: CodingTime?
        /// The seconds per gradient if coding took only half of `codingTime`; nil if `codingTime` is nil. This shows
        /// how robust the advice is: a shared machine's speed can change that much within a minute.
        package let secondsWithFasterCoding: Double?
        /// The factor by which slow workers increase the time per gradient; nil if all workers are equally fast.
        package let slowedBy: Double?
        package let breakEven: NetworkAdvice.BreakEven?
        /// The number of iterations until the target loss, from runs in which messages take no time; nil without data.
        package let free: TargetRuns.Outcome?
        /// The result of a run on the network; nil if there was none or if it did not reach the target loss.
        package fileprivate(set) var measured: TargetRuns.Progress?

        /// The predicted seconds until the target loss; nil if the runs with free messages (`free`) did not reach it.
        package var predictedSeconds: Double? { free?.progress.map { candidate.charged($0.updates) * price.seconds } }
    }

    /// The state of a running comparison, for the progress display.
    package struct Progress: Sendable {
        package let candidate: Candidate
        /// The fraction of all candidates and runs that is done.
        package let fraction: Double
        /// The current loss; NaN while no model is trained.
        package let loss: Double
    }

    /// Parses `straggler` for N `workers`.
    private func stragglerModel(workers: Int) throws(InputError) -> Straggler {
        let model = try Straggler(parsing: straggler ?? "none", ranks: workers, seed: seed)
        if model.isTrace {
            throw InputError(
                at: .straggler, found: "\"\(model.text)\"",
                expected: "factors such as constant:0:3; `relaxed train` accepts traces")
        }
        return model
    }

    /// The candidates to compare: synchronous ones first, then compressing ones, then the others.
    private func candidates(workers: Int, over cost: NetworkCost) throws(InputError) -> [Candidate] {
        let all =
            if let algorithms {
                try Candidate.running(
                    algorithms, workers: workers, over: cost, parameters: advice.parameters,
                    computing: advice.computeSeconds
                ).filter(suitsModel)
            } else {
                try Candidate.all(
                    workers: workers, over: cost, parameters: advice.parameters, computing: advice.computeSeconds)
            }
        func candidate(with codec: CodecConfiguration) throws(InputError) -> Candidate {
            try Candidate(exchange(with: codec, workers: workers, over: cost))
        }
        // The user's codecs replace the usual ones. Either way, each codec gets the exchange that suits it.
        var compressing = try (codecs ?? []).map(candidate)
        for usual in all where codecs == nil && usual.relaxation == .compression {
            if let codec = usual.codec {
                compressing.append(Candidate(try candidate(with: codec), with: usual.algorithm))
            }
        }
        return all.filter { $0.relaxation == .none } + compressing
            + all.filter { ![.none, .compression].contains($0.relaxation) }
    }

    /// Chooses the collective for a codec, as the benchmark of collectives does. The codec gets error feedback if it is
    /// biased on a sample length of 1,024 floats.
    private func exchange(with named: CodecConfiguration, workers: Int, over cost: NetworkCost) throws(InputError)
        -> CompressedExchange
    {
        var (route, codec) = try named.usualRoute(shapes: runs?.parameterShapes ?? [])
        // A model of another size does not have the trained model's layers.
        if runs?.parameterCount != advice.parameters { codec = named }
        if codec.isSummable {
            route = try PlainExchange.fastestRoute(
                for: codec, workers: workers, floats: advice.parameters, over: cost, computing: advice.computeSeconds)
        }
        return CompressedExchange(codec, by: route, hasFeedback: try named.needsFeedback(count: 1_024))
    }

    /// The candidates that average the models only rarely (see `Candidate.withLongPeriods`). Empty if the user has
    /// named algorithms, because `candidates` then includes the matching ones.
    private func longPeriodCandidates(workers: Int, over cost: NetworkCost) throws(InputError) -> [Candidate] {
        algorithms == nil ? try Candidate.withLongPeriods(workers: workers, over: cost).filter(suitsModel) : []
    }

    /// Whether the model is large enough for the candidate. A candidate that the user named explicitly always passes,
    /// so that the user later gets an error with the reason.
    private func suitsModel(_ candidate: Candidate) -> Bool {
        if candidate.suits(parameters: min(advice.parameters, runs?.parameterCount ?? .max)) { return true }
        return (algorithms ?? []).contains { $0.description == candidate.algorithm.description }
    }

    /// The synchronous candidates. They are the baseline of the speed-ups, even if `algorithms` excludes them.
    private func exactCandidates(workers: Int, over cost: NetworkCost) throws(InputError) -> [Candidate] {
        try Candidate.all(workers: workers, over: cost, parameters: advice.parameters, computing: advice.computeSeconds)
            .filter { $0.relaxation == .none }
    }

    /// Compares all candidates on one network, and returns them with the mildest relaxation first. `running` is the
    /// number of candidates that are also trained on the network; those with the shortest predicted times are chosen.
    ///
    /// A candidate is abandoned when it is four times as slow as the fastest one. `progress` is called repeatedly.
    package mutating func rows(
        workers: Int, over cost: NetworkCost, running: Int, progress: (Progress) -> Void = { _ in }
    ) throws -> [Row] {
        let cost = cost.placingServers(after: workers)
        let all = try candidates(workers: workers, over: cost)
        let straggler = try stragglerModel(workers: workers)
        let prices = try all.map { try advice.price($0, workers: workers, over: cost, straggler: straggler) }
        let runCount = Double(all.count + min(running, all.count))
        let free = try outcomes(all, prices, workers: workers, straggler, timeFactor: 4) { position, candidate, state in
            progress(Progress(candidate: candidate, fraction: Double(position) / runCount, loss: state.loss))
        }
        let exact = try exactCandidates(workers: workers, over: cost)
        // Without a choice of algorithms, `all` begins with the synchronous candidates.
        let exactPrices =
            algorithms == nil
            ? Array(prices.prefix(exact.count))
            : try exact.map { try advice.price($0, workers: workers, over: cost, straggler: straggler) }
        let exactSeconds = exactPrices.map(\.secondsPerGradient).min() ?? 0
        var rows = try all.indices.map {
            try row(all[$0], prices[$0], free[$0], exactSeconds: exactSeconds, workers: workers, over: cost, straggler)
        }
        func predicted(_ row: Int) -> Double { rows[row].predictedSeconds ?? .infinity }
        let best = rows.indices.sorted { predicted($0) < predicted($1) }.prefix(running)
        for (i, row) in best.enumerated() {
            try measure(&rows[row], workers: workers, over: cost, straggler: straggler) { candidate, state in
                progress(Progress(candidate: candidate, fraction: Double(all.count + i) / runCount, loss: state.loss))
            }
        }
        return rows
    }

    /// The results for the candidates with long averaging periods. `rows` omits these unless `algorithms` names them.
    /// When training on data, a candidate is abandoned as soon as it is slower than the best of `rows`.
    package mutating func rowsWithLongPeriods(
        after rows: [Row], workers: Int, over cost: NetworkCost, progress: (Progress) -> Void = { _ in }
    ) throws -> [Row] {
        guard algorithms == nil, let first = rows.first else { return [] }
        let cost = cost.placingServers(after: workers)
        let all = try longPeriodCandidates(workers: workers, over: cost)
        let straggler = try stragglerModel(workers: workers)
        let prices = try all.map { try advice.price($0, workers: workers, over: cost, straggler: straggler) }
        let free = try outcomes(all, prices, workers: workers, straggler, timeFactor: 1, after: rows) {
            _, candidate, state in
            progress(Progress(candidate: candidate, fraction: 1, loss: state.loss))
        }
        return try all.indices.map {
            try row(
                all[$0], prices[$0], free[$0], exactSeconds: first.exactSecondsPerGradient, workers: workers,
                over: cost, straggler)
        }
    }

    private mutating func row(
        _ candidate: Candidate, _ price: IterationCost, _ free: TargetRuns.Outcome?, exactSeconds: Double, workers: Int,
        over cost: NetworkCost, _ straggler: Straggler
    ) throws(InputError) -> Row {
        var slowedBy: Double?
        if straggler != .none {
            let withoutStragglers = try advice.price(candidate, workers: workers, over: cost).secondsPerGradient
            // Avoids 0 / 0 if gradients take no time.
            slowedBy = price.secondsPerGradient == withoutStragglers ? 1 : price.secondsPerGradient / withoutStragglers
        }
        let codecTime = try advice.clock(for: candidate, workers: workers, over: cost).codecTime
        let codingTime = candidate.codec.flatMap { advice.codingTimes[$0.description] }
        let timeToHalve = candidate.relaxation == .compression ? codingTime : nil
        var withFasterCoding = timeToHalve.map {
            NetworkAdvice(
                parameters: advice.parameters, computeSeconds: advice.computeSeconds,
                codecSecondsPerMegabyte: $0.secondsPerMegabyte / 2)
        }
        let fasterPrice = try withFasterCoding?.price(candidate, workers: workers, over: cost, straggler: straggler)
        let exact = try exactCandidates(workers: workers, over: cost)
        let floatsPerMegabyte = 250_000
        return Row(
            candidate: candidate, price: price, exactSecondsPerGradient: exactSeconds,
            codingSeconds: candidate.codec == nil ? nil : codecTime.seconds(floats: floatsPerMegabyte),
            codingTime: codingTime, secondsWithFasterCoding: fasterPrice?.secondsPerGradient, slowedBy: slowedBy,
            breakEven: try advice.breakEven(candidate, among: exact, workers: workers, over: cost), free: free)
    }

    /// Finds how many iterations each candidate needs to reach the target loss, in runs in which messages take no time.
    /// Without data, all results are nil.
    ///
    /// The candidates with the shortest time per gradient run first. The time limit is `timeFactor` times the best
    /// predicted time so far, and a candidate is abandoned when it exceeds that limit. It is skipped if it would exceed
    /// the limit even with an eighth of the gradients that synchronous SGD needs, or within its first long period.
    ///
    /// `earlier` has the results of candidates that have already run.
    private mutating func outcomes(
        _ all: [Candidate], _ prices: [IterationCost], workers: Int, _ straggler: Straggler, timeFactor: Double,
        after earlier: [Row] = [], progress: (Int, Candidate, TrainingProgress) -> Void = { _, _, _ in }
    ) throws -> [TargetRuns.Outcome?] {
        var outcomes = [TargetRuns.Outcome?](repeating: nil, count: all.count)
        guard runs != nil else { return outcomes }
        // Synchronous candidates come first, because the others are compared with them. All synchronous candidates
        // share the same training runs.
        let order = all.indices.sorted {
            let isExact = all[$0].relaxation == .none
            let isOtherExact = all[$1].relaxation == .none
            return isExact == isOtherExact ? prices[$0].secondsPerGradient < prices[$1].secondsPerGradient : isExact
        }
        var bestSeconds = earlier.compactMap(\.predictedSeconds).min() ?? .infinity
        // The number of gradients that synchronous SGD needs; 0 while it is unknown.
        var exactGradients = 0.0
        if let exact = earlier.first(where: { $0.candidate.relaxation == .none }), let reached = exact.free?.progress {
            exactGradients = reached.updates * Double(exact.price.gradients)
        }
        for (position, i) in order.enumerated() {
            // The time limit, in updates.
            let limit: Double = all[i].relaxation == .none ? .infinity : timeFactor * bestSeconds / prices[i].seconds
            let allowsTooFewGradients = limit * Double(prices[i].gradients) < exactGradients / 8
            let endsBeforeFirstAverage = limit < Double(all[i].longPeriod ?? 0)
            if allowsTooFewGradients || endsBeforeFirstAverage {
                outcomes[i] = .givenUp(updates: limit)
                continue
            }
            outcomes[i] = try runs?.iterations(all[i], workers: workers, straggler: straggler, limit: limit) {
                progress(position, all[i], $0)
            }
            guard let reached = outcomes[i]?.progress else { continue }
            bestSeconds = min(bestSeconds, all[i].charged(reached.updates) * prices[i].seconds)
            if all[i].relaxation == .none { exactGradients = reached.updates * Double(prices[i].gradients) }
        }
        return outcomes
    }

    /// Runs the candidate on the network if it can reach the target loss.
    private mutating func measure(
        _ row: inout Row, workers: Int, over cost: NetworkCost, straggler: Straggler,
        progress: (Candidate, TrainingProgress) -> Void
    ) throws {
        guard let runs, let free = row.free?.progress else { return }
        let candidate = row.candidate
        row.measured = try runs.measure(
            candidate, workers: workers, stepSize: free.stepSize,
            clock: clock(for: candidate, workers: workers, over: cost, straggler: straggler),
            evaluationsPerEpoch: free.evaluationsPerEpoch
        ) { progress(candidate, $0) }
    }

    /// The clock for training runs of a candidate on the network. Message times are scaled to a model with
    /// `advice.parameters` parameters, even if the model that is actually trained is smaller.
    package mutating func clock(
        for candidate: Candidate, over cost: NetworkCost, straggler: Straggler = .none
    ) throws(InputError) -> ClockOptions {
        try clock(for: candidate, workers: 1, over: cost, straggler: straggler)
    }

    private mutating func clock(
        for candidate: Candidate, workers: Int, over cost: NetworkCost, straggler: Straggler
    ) throws(InputError) -> ClockOptions {
        var clock = try advice.clock(for: candidate, workers: workers, over: cost, straggler: straggler)
        if let runs { try clock.price(runs.parameterCount, as: advice.parameters) }
        return clock
    }

    /// The best candidate for one network and number of workers.
    package struct Place {
        package let workers: Int
        package let network: NetworkCost
        package let winner: Candidate
        /// The winner's seconds until the target loss; without data, its seconds per gradient. Infinite if no candidate
        /// reaches the target loss.
        package let seconds: Double
        /// Like `seconds`, for the fastest synchronous candidate.
        package let exactSeconds: Double
        /// The best candidate that suits Adam; nil if the winner does.
        package let forAdam: Candidate?
    }

    /// Finds the best candidate for each number of workers on each network. The results are sorted by workers, then by
    /// network. `progress` is called repeatedly.
    package mutating func sweep(
        workers counts: [Int], networks: [NetworkCost], progress: (Progress) -> Void = { _ in }
    ) throws -> [Place] {
        var places: [Place] = []
        for workers in counts {
            let straggler = try stragglerModel(workers: workers)
            for network in networks.map({ $0.placingServers(after: workers) }) {
                let fraction = Double(places.count) / Double(counts.count * networks.count)
                func report(_ candidate: Candidate, loss: Double) {
                    progress(Progress(candidate: candidate, fraction: fraction, loss: loss))
                }
                let usual = try candidates(workers: workers, over: network)
                let all = try usual + longPeriodCandidates(workers: workers, over: network)
                let seconds = try times(of: all, workers: workers, over: network, straggler, progress: report)
                let exact = try exactCandidates(workers: workers, over: network)
                let exactSeconds =
                    algorithms == nil
                    ? Array(seconds.prefix(exact.count))
                    : try times(of: exact, workers: workers, over: network, straggler, progress: report)
                let hasData = runs != nil
                func choose(_ seconds: [Double]) -> Int {
                    hasData ? NetworkAdvice.fastest(seconds) : Candidate.choice(among: all, seconds: seconds)
                }
                let best = choose(seconds)
                let forAdam = Candidate.forAdam(insteadOf: best, among: all, seconds: seconds, by: choose)
                places.append(
                    Place(
                        workers: workers, network: network, winner: all[best], seconds: seconds[best],
                        exactSeconds: exactSeconds.min() ?? .infinity, forAdam: forAdam.map { all[$0] }))
            }
        }
        return places
    }

    /// Each candidate's seconds until the target loss, which can be infinite. Without data, its seconds per gradient.
    private mutating func times(
        of all: [Candidate], workers: Int, over network: NetworkCost, _ straggler: Straggler,
        progress: (Candidate, _ loss: Double) -> Void
    ) throws -> [Double] {
        let prices = try all.map { candidate in
            progress(candidate, .nan)
            return try advice.price(candidate, workers: workers, over: network, straggler: straggler)
        }
        let free = try outcomes(all, prices, workers: workers, straggler, timeFactor: 1) { _, candidate, state in
            progress(candidate, state.loss)
        }
        if runs == nil { return prices.map(\.secondsPerGradient) }
        return all.indices.map { all[$0].charged(free[$0]?.progress?.updates ?? .infinity) * prices[$0].seconds }
    }
}
