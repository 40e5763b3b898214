// Finds the exchanges that a benchmark must measure before it can name the best. Runs on the main thread.

import Benchmarks
import Collectives
import Compression
import Messaging
import Platform
import Reporting
import SwitchModel
import Training

/// Prices all valid exchanges of N workers, and keeps those that may win on some network.
struct ExchangeContestants {
    let request: BenchmarkRequest
    let networks: [NetworkCost]
    let workers: Int
    /// The floats of the vectors, in ascending order.
    let counts: [Int]
    let lists: ListSizes?

    /// The contestants for what the user has `requested`: the AllReduces that a codec must beat, and then the others.
    func all(for requested: [SweptCollective]) throws(InputError) -> [SweptCollective] {
        let asksOnlyForTimes = !request.collectives.isEmpty && !request.asksForChoice
        var all = requested.contains(where: \.isCompressedAllReduce) && !asksOnlyForTimes ? try baselines() : []
        for collective in requested {
            // Only a modelled network has prices by which to find a codec's collectives.
            if case .compressed(_, let codec) = collective, request.asksForChoice || request.clock.isModel,
                request.collectives.isEmpty || !request.names(codec)
            {
                for count in [counts[0], counts[counts.count - 1]].distinct {
                    all += try routes(of: codec, count: count) ?? [collective]
                }
            } else {
                all += collective.contestants(workers: workers, seed: request.seed ?? 1)
            }
        }
        return all.distinct
    }

    private func cluster(over network: NetworkCost) -> Cluster {
        Cluster(workers: workers, over: network, computeSeconds: request.computeSeconds ?? 0)
    }

    private func fastestPlain(over network: NetworkCost, count: Int) throws(InputError) -> (
        exchange: Exchange, seconds: Double
    ) {
        try cluster(over: network).fastest(
            among: Exchange.all(workers: workers, over: network), for: Workload(count: count, lists: lists))
    }

    /// The fastest AllReduce on each modelled network, or all that may be the fastest.
    private func baselines() throws(InputError) -> [SweptCollective] {
        guard request.clock.isModel else {
            let usual: [AllReduceAlgorithm] = [.direct, .ring, .halvingDoubling, .recursiveDoubling]
            return usual.filter { request.clock == .native || $0 != .direct }.map { .allReduce($0) }
        }
        var fastest: Set<String> = []
        // If N is no power of two, an all-gather of whole vectors takes fewer steps than any AllReduce.
        let gathering = Exchange.coded(
            CompressedExchange(try CodecConfiguration(parsing: "identity"), by: .doublingAllGather, hasFeedback: false))
        var mayGather = false
        for network in networks {
            for count in counts {
                let plain = try fastestPlain(over: network, count: count)
                fastest.insert(plain.exchange.name)
                let gathered = try cluster(over: network).fastest(
                    among: [plain.exchange, gathering], for: Workload(count: count, lists: lists))
                if request.asksForChoice, ExchangeChoice.tie * gathered.seconds < plain.seconds { mayGather = true }
            }
        }
        // Slow workers can change which AllReduce is the fastest, so with stragglers all of them compete.
        return try Exchange.all(workers: workers, over: networks[0])
            .filter { request.straggler != nil || fastest.contains($0.name) }.map(SweptCollective.init)
            + (mayGather ? [SweptCollective(gathering)] : [])
    }

    /// The fastest exchanges with a codec; nil if it keeps its usual one. An exchange that compresses more often has a
    /// larger error. So slower ones with fewer stages stay, too, if they can beat the plain AllReduce.
    private func routes(of codec: CodecConfiguration, count: Int) throws(InputError) -> [SweptCollective]? {
        // Without prices: no AllReduce sends fewer bytes, and only recursive doubling has fewer steps.
        guard request.clock.isModel else {
            return codec.isSummable ? [.compressed(.summed(.halvingDoubling), codec)] : nil
        }
        // A time that is yet to be measured lies somewhere between these two.
        let floatsPerMegabyte = 250_000
        let given = request.codecTime?.seconds(floats: floatsPerMegabyte)
        let codingTimes: [Double] = given.map { [$0] } ?? [0, codec.declaredSecondsPerMegabyte ?? 1e-3]
        // Messages whose size depends on their values may be far shorter than those of random numbers.
        let mayBeShorter = !codec.hasFixedSize && (lists != nil || codec.omitsZeros)
        var found: [Exchange] = []
        for network in networks {
            let plainSeconds = try fastestPlain(over: network, count: count).seconds
            for coding in codingTimes {
                var all = try Exchange.all(with: codec, count: count, workers: workers, over: network)
                var isFastest = true
                while !all.isEmpty {
                    let best = try cluster(over: network).fastest(
                        among: all, for: Workload(count: count), codingSeconds: coding)
                    if isFastest || mayBeShorter || best.seconds < plainSeconds { found.append(best.exchange) }
                    all.removeAll { $0.stages >= best.exchange.stages }
                    // A ring that compresses at every hop suits few algorithms, so the next best stays in any case.
                    isFastest = best.exchange.stages > 2
                }
            }
        }
        return try found.map(SweptCollective.init)
    }
}
