// Lists and prices the ways to train on a network. The main thread uses this code.

internal import Compression
internal import Measurement
internal import Messaging
package import Platform
package import SwitchModel
package import Training

/// Compares all candidates (ways to train) on a network, to choose between relaxations as in section 6.5 of the book.
/// The synchronous candidates are also called exact.
package struct Advisor {
    private var advice: NetworkAdvice
    private let straggler: String?
    private let seed: UInt64
    /// Restricts the candidates to those that run one of these algorithms; nil for all.
    package var algorithms: [Algorithm]?
    /// Whether rows get their break-even points, which take many prices.
    package var findsBreakEven = true
    /// The parameters of the model that is trained, if there is one. It may be smaller than the model that is priced.
    package var trainedParameters: Int?

    /// `straggler` says which workers are slow, in the notation of `Straggler`. It must not be a trace.
    package init(_ advice: NetworkAdvice, straggler: String? = nil, seed: UInt64) {
        self.advice = advice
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
        /// The factor by which slow workers increase the time per gradient; nil if all workers are equally fast.
        package let slowedBy: Double?
        package let breakEven: NetworkAdvice.BreakEven?
        /// Nil if the workers have one model after each step.
        fileprivate let meanExchange: MeanExchange?

        /// The time until some worker has the model that this many updates make.
        package func seconds(ofUpdates updates: Double) -> Double {
            updates * price.seconds + (meanExchange?.seconds(afterSteps: updates) ?? 0)
        }
    }

    /// Prices the candidates, the mildest relaxation first. `compressing` has those that compress each step's gradients.
    package mutating func rows(workers: Int, over cost: NetworkCost, compressing: [Candidate])
        throws(InputError) -> (rows: [Row], exact: Row)
    {
        let cost = cost.placingServers(after: workers)
        let straggler = try Straggler(parsing: straggler ?? "none", ranks: workers, seed: seed)
        if straggler.isTrace {
            throw InputError(
                at: .straggler, found: "\"\(straggler.text)\"",
                expected: "factors such as constant:0:3; `relaxed train` accepts traces")
        }
        let sum = try advice.fastestSum(workers: workers, over: cost)
        let exact = try Candidate.all(workers: workers, sum: sum)[0]
        let exactPrice = try advice.price(exact, workers: workers, over: cost, straggler: straggler)
        let secondsOfMean = try advice.price(exact, workers: workers, over: cost).seconds - advice.computeSeconds
        let all = try candidates(workers: workers, sum: sum, compressing: compressing)
        var rows: [Row] = []
        for candidate in [exact] + all {
            let price = try advice.price(candidate, workers: workers, over: cost, straggler: straggler)
            var slowedBy: Double?
            if straggler != .none {
                let alike = try advice.price(candidate, workers: workers, over: cost).secondsPerGradient
                // Avoids 0 / 0 if gradients take no time.
                slowedBy = price.secondsPerGradient == alike ? 1 : price.secondsPerGradient / alike
            }
            // A periodic average is the exchange that the price already has.
            let ofPeriod = candidate.period.map { Double($0) * max(0, price.seconds - advice.computeSeconds) }
            let hasOwnModels = candidate.period != nil || candidate.algorithm.facts.evaluates.isMean
            rows.append(
                Row(
                    candidate: candidate, price: price, exactSecondsPerGradient: exactPrice.secondsPerGradient,
                    codingSeconds: try candidate.codec.map { codec throws(InputError) in
                        try advice.codingSeconds(codec, workers: workers)
                    },
                    codingTime: candidate.codec.flatMap { advice.codingTimes[$0.description] }, slowedBy: slowedBy,
                    breakEven: findsBreakEven ? try advice.breakEven(candidate, workers: workers, over: cost) : nil,
                    meanExchange: hasOwnModels
                        ? MeanExchange(seconds: ofPeriod ?? secondsOfMean, period: candidate.period) : nil))
        }
        let listed = Array(rows.dropFirst())
        return (trainedParameters == nil ? listed : Self.bestOfPeriods(listed), rows[0])
    }

    /// One row for each long period, and all others. Each row costs a search on the data.
    private static func bestOfPeriods(_ rows: [Row]) -> [Row] {
        rows.grouped { $0.candidate.longPeriod.map(String.init) ?? $0.candidate.arguments }
            .map { $0[NetworkAdvice.choice($0.map(\.price.secondsPerGradient))] }
    }

    private func candidates(workers: Int, sum: String, compressing: [Candidate]) throws(InputError) -> [Candidate] {
        var all =
            if let algorithms { try Candidate.running(algorithms, workers: workers, sum: sum) } else {
                try Candidate.all(workers: workers, sum: sum) + Candidate.withLongPeriods(sum: sum)
            }
        // A candidate that the user has named stays even if the model is too small, so that an error gives the reason.
        all.removeAll { candidate in
            !candidate.suits(parameters: min(advice.parameters, trainedParameters ?? .max))
                && !(algorithms ?? []).contains { $0.description == candidate.algorithm.description }
        }
        return all.filter { $0.relaxation == .none } + compressing + all.filter { $0.relaxation != .none }
    }
}
