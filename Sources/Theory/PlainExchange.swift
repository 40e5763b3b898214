// Finds the fastest AllReduce without a codec. The advice and the benchmarks compare codecs with it.

internal import Collectives
internal import Platform
package import SwitchModel

/// An AllReduce of floats that training can use on a modelled network.
package struct PlainExchange {
    /// The name for `--collective`.
    package let name: String
    private let workers: Int
    private let pattern: Pattern?
    private let hierarchy: Hierarchy?

    /// Times within this factor differ only by rounding.
    private static let rounding = 1 + 1e-6

    /// All that suit N `workers` on the network. Of equally fast ones, the first is preferred.
    package static func all(workers: Int, over cost: NetworkCost) -> [PlainExchange] {
        let usual: [AllReduceAlgorithm] = [.ring, .halvingDoubling, .recursiveDoubling]
        let flat = (usual + AllReduceAlgorithm.allCases.filter { !usual.contains($0) }).compactMap(\.pattern).map {
            PlainExchange(name: $0.rawValue, workers: workers, pattern: $0, hierarchy: nil)
        }
        // On equal links, about sqrt(N) groups need the fewest steps.
        let root = (1...workers).prefix { $0 * $0 <= workers }.last(where: workers.isMultiple) ?? 1
        let grouped = [Hierarchy.name, "\(Hierarchy.name):groups=\(root)"].compactMap { name -> PlainExchange? in
            guard let found = try? Hierarchy(parsing: name, workers: workers, links: cost.links, at: name),
                found.groups.count > 1, found.groups.count < workers
            else { return nil }
            return PlainExchange(name: name, workers: workers, pattern: nil, hierarchy: found)
        }
        return flat + grouped
    }

    /// The fastest for vectors of `floats` elements, if all workers begin together.
    package static func fastest(workers: Int, floats: Int, over cost: NetworkCost) -> PlainExchange {
        let cost = cost.placingServers(after: workers)
        let all = all(workers: workers, over: cost)
        return all[indexOfFastest(all.map { $0.seconds(floats: floats, over: cost) })]
    }

    /// The first of the shortest times, apart from rounding.
    package static func indexOfFastest(_ seconds: [Double]) -> Int {
        let least = seconds.min() ?? 0
        return seconds.firstIndex { $0 <= rounding * least } ?? 0
    }

    private func seconds(floats: Int, over cost: NetworkCost) -> Double {
        let megabytes = Double(floats) * 4e-6
        let programs: any RankPrograms
        if let pattern {
            if cost.links == nil {
                return pattern.closedForm(workers: workers, megabytes: megabytes, over: cost).seconds
            }
            let chunks = VectorChunks(elements: floats, count: pattern.chunks(workers: workers))
            programs = PatternPrograms(pattern, workers: workers, chunks: chunks)
        } else {
            if let form = hierarchy?.closedForm(megabytes: megabytes, over: cost) { return form.seconds }
            programs = hierarchy!.programs(VectorChunks(elements: floats, count: workers))
        }
        let timeline = Timeline(running: programs, cost: cost, keepingPassages: false)
        return max(timeline.lastEnd, timeline.programsEnd)
    }
}
