internal import Kernels
package import Platform

/// A connected random graph in which each rank has `degree` neighbours.
///
/// Each rank gets `degree` stubs (half edges). They are paired at random, stub by stub, without loops or repeated edges
/// (Steger and Wormald 1999). If that fails, which is rare, or the graph is not connected, it is drawn again.
package struct RandomRegular: Graph {
    package static let facts = GraphFacts(
        name: "random-regular", summary: "the same number of random neighbours for every rank",
        source: "Steger and Wormald 1999",
        settings: [SettingFacts("degree", default: "3", "neighbours of each rank. N times the degree must be even")])

    /// How often the whole graph is drawn at most, and how often one pair of stubs.
    private static let mostTries = 1_000
    private static let mostTriesPerPair = 100

    package let workers: Int
    /// The neighbours of each rank, by time slot.
    private let neighbours: [[Int?]]

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        let degreeText = settings.take("degree")
        let parsed = degreeText.flatMap { Int($0) }
        let degree = parsed ?? 3
        let isReadable = degreeText == nil || parsed != nil
        // The stubs must form pairs. With degree 1, only two ranks can be connected.
        let canBeConnected = degree > 1 || workers == 2
        guard isReadable, degree >= 1, degree < workers, (degree * workers).isMultiple(of: 2), canBeConnected else {
            throw InputError(
                at: settings.place, found: "random-regular of degree \(degreeText ?? "3") for \(workers) workers",
                expected: "a degree of at least 2 and below N, with N times the degree even")
        }
        self.workers = workers
        for attempt in 0..<Self.mostTries {
            var stream = RandomStream(seed: seed, for: .graph, rank: 0, step: UInt64(attempt))
            guard let drawn = Self.draw(workers, degree, &stream) else { continue }
            if Connections.areConnected(drawn) {
                neighbours = Connections.slots(drawn)
                return
            }
        }
        throw InputError(
            at: settings.place,
            found: "no connected graph of degree \(degree) for \(workers) workers in \(Self.mostTries) draws",
            expected: "another degree or seed")
    }

    /// Draws the neighbours of each rank. A stub is stored as its rank. Returns nil if the last stubs cannot be paired.
    private static func draw(_ workers: Int, _ degree: Int, _ stream: inout RandomStream) -> [[Int]]? {
        var stubs = (0..<workers).flatMap { Array(repeating: $0, count: degree) }
        var neighbours: [Set<Int>] = Array(repeating: [], count: workers)
        while !stubs.isEmpty {
            var isPaired = false
            for _ in 0..<mostTriesPerPair {
                let i = Int(stream.next(upperBound: UInt64(stubs.count)))
                let j = Int(stream.next(upperBound: UInt64(stubs.count)))
                let a = stubs[i]
                let b = stubs[j]
                if i == j || a == b || neighbours[a].contains(b) { continue }
                neighbours[a].insert(b)
                neighbours[b].insert(a)
                // Removes the higher index first, so that the lower one stays valid.
                for index in [max(i, j), min(i, j)] {
                    stubs.swapAt(index, stubs.count - 1)
                    stubs.removeLast()
                }
                isPaired = true
                break
            }
            if !isPaired { return nil }
        }
        return neighbours.map { $0.sorted() }
    }

    package func targets(of rank: Int, round: Int) -> [Int] { neighbours[rank].compactMap(\.self) }
    package func slots(of rank: Int, round: Int) -> [Int?] { neighbours[rank] }
}
