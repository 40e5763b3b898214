// Stores how long a cache line takes to move between the CPUs of a machine.

package import Platform

/// The result of `relaxed machine --measure-latency`.
package struct CoreLatencies: Codable, Sendable {
    /// The nearest part of the machine that two CPUs share.
    package enum Distance: String, Codable, Sendable, CaseIterable {
        case sameCore = "same-core"
        case sameCache = "same-cache"
        case sameSocket = "same-socket"
        case otherSocket = "other-socket"

        package var text: String {
            switch self {
            case .sameCore: "within a core"
            case .sameCache: "within an L3"
            case .sameSocket: "between L3s"
            case .otherSocket: "between sockets"
            }
        }

        package init(_ a: Placement.Worker, _ b: Placement.Worker) {
            if a.package != b.package {
                self = .otherSocket
            } else if a.cache != b.cache {
                self = .sameSocket
            } else {
                // Core numbers can restart on each die, so two CPUs share a core only if their node matches, too.
                self = a.core == b.core && a.node == b.node ? .sameCore : .sameCache
            }
        }
    }

    /// The times of all pairs at one distance.
    package struct Summary: Codable, Sendable {
        package let distance: Distance
        package let pairs: Int
        package let minimumSeconds: Double
        package let p50Seconds: Double
        package let maximumSeconds: Double
    }

    /// The CPU of each row and column.
    package let cpus: [Int]
    /// The one-way times, as a symmetric matrix with zeros on its diagonal.
    package let seconds: [[Double]]
    /// A summary for each distance that occurs, from near to far.
    package let byDistance: [Summary]

    /// `workers` has the pinned worker that each row of `seconds` belongs to.
    package init(seconds: [[Double]], workers: [Placement.Worker]) {
        var times: [Distance: [Double]] = [:]
        for a in workers.indices {
            for b in 0..<a { times[Distance(workers[a], workers[b]), default: []].append(seconds[a][b]) }
        }
        self.seconds = seconds
        cpus = workers.compactMap(\.cpu)
        byDistance = Distance.allCases.compactMap { distance in
            guard let sorted = times[distance]?.sorted(), let median = sorted.median else { return nil }
            return Summary(
                distance: distance, pairs: sorted.count, minimumSeconds: sorted[0],
                p50Seconds: median, maximumSeconds: sorted[sorted.count - 1])
        }
    }

    /// Whether the matrix has a row and a column for each of at least two CPUs, and only times below a minute.
    var isValid: Bool {
        cpus.count > 1 && seconds.count == cpus.count
            && seconds.allSatisfy { $0.count == cpus.count && $0.allSatisfy((0..<60).contains) }
    }
}
