// Predicts the lengths of the lists in a sum of sparse gradients, from a sample of these gradients.

internal import Compression
internal import Glibc
package import SwitchModel

/// The nonzeros of a few gradients, or of parts of them.
package struct ListSample: Sendable {
    fileprivate let count: Int
    /// For each piece, its distinct ranges of nonzeros. Two ranges are equal or disjoint.
    fileprivate let pieces: [[Range<Int>]]
    /// How many pieces make one worker's gradient.
    fileprivate let piecesPerGradient: Double
    /// How many different pieces exist, beyond the sample too.
    fileprivate let population: Double

    /// The vectors have `count` floats. There must be at least one piece.
    package init(count: Int, pieces: [[Range<Int>]], piecesPerGradient: Double = 1, population: Double) {
        self.count = count
        self.pieces = pieces
        self.piecesPerGradient = piecesPerGradient
        self.population = population
    }

    /// Whether the list of one worker's gradient is shorter than its dense vector. Sums of lists are only longer.
    package var hasShorterLists: Bool { ListSizes(self, workers: 1).meanBytes(terms: 1) < Double(4 * count) }
}

/// The sizes of the messages with which N workers sum their lists. In each iteration, they take the next N pieces.
package struct ListSizes: Sendable {
    private let sample: ListSample
    private let workers: Int
    /// The numbers of adjacent pieces whose unions are counted: 1, 2, 4, and so on.
    private let levels: [Int]
    /// By the last of these pieces and by level: the nonzeros of their union that lie before each of N chunks.
    private var nonzeros: [[[Int]]] = []

    package init(_ sample: ListSample, workers: Int) {
        self.sample = sample
        self.workers = workers
        let most = min(sample.pieces.count, Int((Double(workers) * sample.piecesPerGradient).rounded(.up)))
        levels = sequence(first: 1) { 2 * $0 }.prefix { $0 < most } + [most]
        var numbers: [Int: Int] = [:]
        let pieces = sample.pieces.map { ranges in
            ranges.map { range in
                if numbers[range.lowerBound] == nil { numbers[range.lowerBound] = numbers.count }
                return (range: range, number: numbers[range.lowerBound]!)
            }
        }
        var seenBy = [Int](repeating: -1, count: numbers.count)
        for last in pieces.indices {
            var counts = [Int](repeating: 0, count: workers)
            nonzeros.append([])
            for terms in 1...most {
                for (range, number) in pieces[(last + pieces.count + 1 - terms) % pieces.count]
                where seenBy[number] != last {
                    seenBy[number] = last
                    var chunk = ((range.lowerBound + 1) * workers - 1) / sample.count
                    while start(of: chunk) < range.upperBound {
                        counts[chunk] += range.clamped(to: start(of: chunk)..<start(of: chunk + 1)).count
                        chunk += 1
                    }
                }
                if levels.contains(terms) {
                    nonzeros[last].append(counts.reduce(into: [0]) { $0.append($0.last! + $1) })
                }
            }
        }
    }

    private func start(of chunk: Int) -> Int { sample.count * chunk / workers }

    /// The size of a message with some chunks of the sum of `terms` gradients, of which `last` is the last piece.
    private func bytes(of chunks: Range<Int>, last: Int, terms: Int) -> Double {
        func count(_ level: Int) -> Double {
            let before = nonzeros[last % nonzeros.count][level]
            return Double(before[chunks.upperBound] - before[chunks.lowerBound])
        }
        let pieces = min(sample.population, Double(terms) * sample.piecesPerGradient)
        let above = levels.firstIndex { Double($0) >= pieces } ?? levels.count - 1
        var found = count(above)
        if above > 0, Double(levels[above]) != pieces {
            // The number of different features grows like a power of the number of rows (Heaps' law).
            let power =
                log(max(1, found) / max(1, count(above - 1))) / log(Double(levels[above]) / Double(levels[above - 1]))
            found *= pow(pieces / Double(levels[above]), min(1, power))
        }
        let length = start(of: chunks.upperBound) - start(of: chunks.lowerBound)
        return Double(bytesAsListIfShorter(length, nonzeros: min(length, Int(found.rounded()))))
    }

    fileprivate func meanBytes(terms: Int) -> Double {
        nonzeros.indices.reduce(0) { $0 + bytes(of: 0..<workers, last: $1, terms: terms) } / Double(nonzeros.count)
    }

    /// The messages of a collective. A partial sum counts as that of its sender and the ranks just before it.
    package func programs(of sum: SumCollective) -> any RankPrograms {
        // In all collectives but recursive doubling, half of the messages carry the whole sum.
        let ofWholeSum = sum.pattern == .recursiveDoubling ? 0 : meanBytes(terms: workers)
        let leastMegabytes = (meanBytes(terms: 1) + ofWholeSum) / 2e6
        let iterations = sample.population > Double(nonzeros.count) ? max(1, nonzeros.count / workers) : 1
        return VaryingPrograms(
            byIteration: (0..<iterations).map { iteration in
                sum.programs(workers: workers) { count in
                    VectorChunks(count: count, leastMegabytes: leastMegabytes) { chunks, sender, terms in
                        let last = iteration * workers + (terms < workers ? sender : workers - 1)
                        return bytes(of: count == 1 ? 0..<workers : chunks, last: last, terms: terms) / 1e6
                    }
                }
            })
    }
}

/// Programs that iterations take in turn. They differ only in the sizes of their messages.
private struct VaryingPrograms: RankPrograms {
    let byIteration: [any RankPrograms]

    var rankCount: Int { byIteration[0].rankCount }

    func formula(over cost: NetworkCost) -> ExchangePrice? { byIteration[0].formula(over: cost) }
    func operation(of rank: Int, at step: Int) -> RankOperation? { byIteration[0].operation(of: rank, at: step) }

    func operation(of rank: Int, at step: Int, iteration: Int) -> RankOperation? {
        byIteration[iteration % byIteration.count].operation(of: rank, at: step)
    }
}
