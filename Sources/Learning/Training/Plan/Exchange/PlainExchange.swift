// Finds the fastest AllReduce without a codec. Training uses it, and advice and benchmarks compare codecs with it.

package import Collectives
package import Compression
package import Platform
package import SwitchModel

/// An AllReduce of floats that training can use on a modelled network.
package struct PlainExchange {
    /// The name for `--collective`.
    package let name: String
    private let workers: Int
    let sum: SumCollective

    /// Times within this factor differ only by rounding.
    private static let roundingTolerance = 1 + 1e-6

    /// All exchanges that suit N `workers` on the network. Of equally fast ones, the first is preferred.
    package static func all(workers: Int, over cost: NetworkCost) -> [PlainExchange] {
        let preferred: [AllReduceAlgorithm] = [.ring, .halvingDoubling, .recursiveDoubling]
        let others = AllReduceAlgorithm.allCases.filter { !preferred.contains($0) && $0 != .direct }
        let flat = (preferred + others).map { PlainExchange(name: $0.rawValue, workers: workers, sum: .flat($0)) }
        // On equal links, about sqrt(N) groups need the fewest steps. Take the largest divisor of N up to that.
        let groupCount = (1...workers).prefix { $0 * $0 <= workers }.last(where: workers.isMultiple) ?? 1
        let grouped = [Hierarchy.name, "\(Hierarchy.name):groups=\(groupCount)"].compactMap { name -> PlainExchange? in
            guard let hierarchy = try? Hierarchy(parsing: name, workers: workers, links: cost.links, at: name),
                hierarchy.groups.count > 1, hierarchy.groups.count < workers
            else { return nil }
            return PlainExchange(name: name, workers: workers, sum: .hierarchical(hierarchy))
        }
        return flat + grouped
    }

    /// The fastest for vectors of `floats` elements, if all workers begin together. With `computing`, each worker
    /// instead computes for that many seconds between its exchanges, as in training. Queues drain meanwhile.
    package static func fastest(workers: Int, floats: Int, over cost: NetworkCost, computing: Double? = nil)
        -> PlainExchange
    {
        let cost = cost.placingServers(after: workers)
        return fastest(among: all(workers: workers, over: cost), computing: computing) {
            $0.seconds(floats: floats, over: cost, computing: $1)
        }
    }

    /// The fastest of `all`. `seconds` predicts the time of an exchange; with a nil `computing`, that of a single one.
    static func fastest(
        among all: [PlainExchange], computing: Double?, seconds: (PlainExchange, _ computing: Double?) -> Double
    ) -> PlainExchange {
        let isolatedSeconds = all.map { seconds($0, nil) }
        guard let computing, let least = isolatedSeconds.min() else { return all[indexOfFastest(isolatedSeconds)] }
        // No exchange ends before all workers have begun it, so overlap saves at most half of the time.
        let contenders = zip(all, isolatedSeconds).filter { $1 <= 2 * least }.map(\.0)
        return contenders[indexOfFastest(contenders.map { seconds($0, computing) })]
    }

    /// The fastest plain AllReduce for what a codec makes of `floats` elements. The codec must be summable.
    package static func fastestRoute(
        for codec: CodecConfiguration, workers: Int, floats: Int, over cost: NetworkCost, computing: Double
    ) throws(InputError) -> ExchangeRoute {
        // Two half floats take the room of one float. Other summable codecs count with their mean floats per round.
        var sentFloats = (floats + 1) / 2
        if !codec.hasHalfFloats, case .sums(let linear) = try codec.makeCodec(count: min(floats, 1 << 30)).aggregation {
            sentFloats = linear.roundFloats / linear.roundCounts.count
        }
        let best = fastest(workers: workers, floats: sentFloats, over: cost, computing: computing)
        return if case .flat(let algorithm) = best.sum { .summed(algorithm) } else { .hierarchical(name: best.name) }
    }

    /// The first of the shortest times, apart from rounding.
    package static func indexOfFastest(_ seconds: [Double]) -> Int {
        let least = seconds.min() ?? 0
        return seconds.firstIndex { $0 <= roundingTolerance * least } ?? 0
    }

    /// The predicted time of one exchange. With `computing`, it is the time that the exchange adds to a training step.
    func seconds(floats: Int, over cost: NetworkCost, computing: Double?) -> Double {
        let megabytes = Double(floats) * 4e-6
        // A pattern's formula needs equal links and a common start. In training, ranks only start each exchange
        // together if they also end it together (`isEven`).
        if let pattern = sum.pattern, cost.links == nil, computing == nil || pattern.isEven(workers: workers) {
            return pattern.closedForm(workers: workers, megabytes: megabytes, over: cost).seconds
        }
        if case .hierarchical(let hierarchy) = sum, let form = hierarchy.closedForm(megabytes: megabytes, over: cost) {
            return form.seconds
        }
        let programs = sum.programs(elements: floats, workers: workers)
        if let computing {
            let steps = IterationPrograms([programs], workers: workers) { _, _ in computing }
            let iterations = min(32, max(8, 100_000 / steps.operationCount))
            return max(0, steps.steady(over: cost, iterations: iterations, areAlike: true).seconds - computing)
        }
        let timeline = Timeline(running: programs, cost: cost, keepingPassages: false)
        return max(timeline.lastEnd, timeline.programsEnd)
    }
}
