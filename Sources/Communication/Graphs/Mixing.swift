public import Platform

/// The rule that derives the mixing weights from a graph's edges.
public enum MixingRule: String, CaseIterable, Sendable {
    /// The graph's own weights, if it has any. Otherwise uniform if all ranks have the same number of neighbours, and
    /// Metropolis-Hastings if not.
    case standard
    /// 1/(degree + 1) for each neighbour and for the rank itself, such as the book's 1/3 on the ring. Doubly stochastic
    /// if all degrees are equal.
    case uniform
    /// Metropolis-Hastings: 1/(1 + max(degree, degree of the neighbour)) for each neighbour, and the rest for the rank
    /// itself (Xiao and Boyd 2004).
    case metropolis
    /// (W + I)/2, where the mixing matrix W has the standard weights. No eigenvalue is negative.
    case lazy
    /// The symmetric, non-negative weights with the smallest rho, the factor by which a round shrinks the deviation
    /// from the mean (Boyd et al. 2004). They are found by subgradient steps, and only for small N.
    case fastest
}

/// A communication graph with the weights by which neighbours average their models.
///
/// In a round, x_i becomes sum_j A_ij x_j, where A_ij > 0 if i receives from j, and A_ii makes the row sum to 1.
///
/// If A is doubly stochastic, the mean over all ranks does not change. `init` makes sure of that, except for a graph's
/// own weights. In the book's X W, with one column per rank, W is the transpose of A.
public struct Mixing: Sendable {
    package let graph: any Graph
    package let rule: MixingRule
    /// The weight of each source, by round and rank.
    private let weights: [[[Double]]]

    /// The largest N for `fastest`, which computes all eigenvalues in each step.
    static let mostForFastest = 64

    /// Throws if the rule does not suit the graph.
    public init(
        _ graph: any Graph, _ rule: MixingRule = .standard, at place: String = "\(Setting.weights)"
    ) throws(InputError) {
        self.graph = graph
        self.rule = rule
        func refusal(_ expected: String) -> InputError {
            InputError(
                at: place, found: "\(rule.rawValue) for \(graph.name) of \(graph.workers) workers", expected: expected)
        }
        let ranks = 0..<graph.workers
        var weightsByRound: [[[Double]]] = []
        for round in 0..<graph.period {
            let graphWeights = ranks.map { graph.weights(of: $0, round: round) }
            var hasOwnWeights: Bool { graphWeights[0] != nil }
            let degrees = ranks.map { graph.targets(of: $0, round: round).count }
            let isRegular =
                degrees.allSatisfy { $0 == degrees[0] }
                && ranks.allSatisfy { graph.sources(of: $0, round: round).count == degrees[0] }
            if graph.isDirected, !hasOwnWeights, !isRegular {
                throw refusal(
                    "the same number of edges in and out at every rank, to keep the mean (otherwise use push-sum)")
            }
            func uniform() -> [[Double]] {
                ranks.map { rank in
                    graph.sources(of: rank, round: round).map { _ in 1 / Double(1 + degrees[rank]) }
                }
            }
            func metropolis() -> [[Double]] {
                ranks.map { rank in
                    graph.sources(of: rank, round: round).map { 1 / Double(1 + max(degrees[rank], degrees[$0])) }
                }
            }
            func standard() -> [[Double]] {
                if hasOwnWeights { return graphWeights.map { $0 ?? [] } }
                return isRegular ? uniform() : metropolis()
            }
            switch rule {
            case .standard: weightsByRound.append(standard())
            case .uniform:
                guard isRegular else {
                    throw refusal("metropolis: degrees differ, so uniform weights would change the mean")
                }
                weightsByRound.append(uniform())
            case .metropolis:
                if graph.isDirected { throw refusal("standard or lazy, because edges go one way") }
                weightsByRound.append(metropolis())
            case .lazy: weightsByRound.append(standard().map { $0.map { $0 / 2 } })
            case .fastest:
                guard !graph.isDirected, graph.period == 1, graph.workers <= Self.mostForFastest else {
                    throw refusal(
                        "at most \(Self.mostForFastest) workers and a graph that never changes, with edges both ways")
                }
                weightsByRound.append(try FastestMixing.weights(graph))
            }
        }
        weights = weightsByRound
    }

    /// Whether information from every rank reaches all others along edges with weights above 0.
    package var isConnected: Bool {
        let ranks = 0..<workers
        // Check backwards too: if edges go one way, one rank may reach all others without hearing from any.
        return [false, true].allSatisfy { backwards in
            var edges = [Set<Int>](repeating: [], count: workers)
            for round in 0..<period {
                for rank in ranks {
                    for (source, weight) in weightedSources(of: rank, round: round) where weight > 0 {
                        if backwards { edges[rank].insert(source) } else { edges[source].insert(rank) }
                    }
                }
            }
            return Connections.areConnected(edges.map { $0.sorted() })
        }
    }

    /// Whether each pair of ranks has equal weights in both directions, in every round and except for rounding.
    package var isSymmetric: Bool {
        (0..<period).allSatisfy { round in
            // For each pair of ranks, the weight in one direction minus that in the other.
            var imbalances: [[Int]: Double] = [:]
            for rank in 0..<workers {
                for (source, weight) in weightedSources(of: rank, round: round) {
                    imbalances[[min(rank, source), max(rank, source)], default: 0] += rank < source ? weight : -weight
                }
            }
            return imbalances.values.allSatisfy { abs($0) < 1e-12 }
        }
    }

    /// N, the number of workers in the graph.
    public var workers: Int { graph.workers }
    /// The number of rounds after which the edges repeat. It is 1 for a fixed graph.
    public var period: Int { graph.period }

    /// The weights that `rank` gives to `graph.sources(of:round:)`, in the same order.
    package func incoming(of rank: Int, round: Int) -> [Double] { weights[round % period][rank] }

    private func weightedSources(of rank: Int, round: Int) -> Zip2Sequence<[Int], [Double]> {
        zip(graph.sources(of: rank, round: round % period), incoming(of: rank, round: round))
    }

    /// The weight that a rank gives to its own model.
    package func own(_ rank: Int, round: Int) -> Double { 1 - incoming(of: rank, round: round).reduce(0, +) }

    /// The matrix A of one round.
    package func matrix(round: Int = 0) -> SquareMatrix {
        var matrix = SquareMatrix(count: workers)
        for rank in 0..<workers {
            for (source, weight) in weightedSources(of: rank, round: round) { matrix[rank, source] += weight }
            matrix[rank, rank] += own(rank, round: round)
        }
        return matrix
    }
}

/// Finds edge weights by projected subgradient steps (Boyd, Diaconis and Xiao 2004, section 7).
///
/// With the eigenvalues in decreasing order, rho = max(lambda_2, -lambda_N) is convex in the edge weights. An
/// eigenvector u of that eigenvalue gives the subgradient for the edge (i, j): -(u_i - u_j)^2 for lambda_2, and
/// (u_i - u_j)^2 for -lambda_N. The weights found have a rho within about 1e-3 of the smallest.
enum FastestMixing {
    /// The number of subgradient steps. Larger graphs get fewer, because each solves an eigenvalue problem in N^3 time.
    private static func steps(_ n: Int) -> Int { max(400, 8_000 / max(1, n)) }

    /// Returns the weights that each rank gives to its sources.
    static func weights(_ graph: any Graph) throws(InputError) -> [[Double]] {
        let n = graph.workers
        var edges: [(a: Int, b: Int)] = []
        for a in 0..<n {
            for b in Set(graph.targets(of: a, round: 0)).sorted() where a < b { edges.append((a, b)) }
        }
        let degrees = (0..<n).map { Set(graph.targets(of: $0, round: 0)).count }
        // Starts from the Metropolis-Hastings weights.
        var weights = edges.map { 1 / Double(1 + max(degrees[$0.a], degrees[$0.b])) }
        var best = (rho: Double.infinity, weights: weights)
        for step in 0..<steps(n) where n > 1 {
            var matrix = SquareMatrix.identity(n)
            for (edge, weight) in zip(edges, weights) {
                matrix[edge.a, edge.b] += weight
                matrix[edge.b, edge.a] += weight
                matrix[edge.a, edge.a] -= weight
                matrix[edge.b, edge.b] -= weight
            }
            let (values, vectors) = try matrix.symmetricEigen()
            let isRhoLambda2 = values[1] >= -values[n - 1]
            let rho = max(values[1], -values[n - 1])
            if rho < best.rho { best = (rho, weights) }
            let u = vectors[isRhoLambda2 ? 1 : n - 1]
            let sign = isRhoLambda2 ? 1.0 : -1
            let descent = edges.map { sign * (u[$0.a] - u[$0.b]) * (u[$0.a] - u[$0.b]) }
            let norm = descent.reduce(0) { $0 + $1 * $1 }.squareRoot()
            if norm == 0 { break }
            // Moves against the subgradient, by a distance that shrinks as 1 / sqrt(1 + step).
            let distance = 0.5 / Double(1 + step).squareRoot() / Double(n).squareRoot()
            let stepSize = distance / norm
            for i in weights.indices { weights[i] = max(0, weights[i] + stepSize * descent[i]) }
            restrict(&weights, edges, n)
        }
        return (0..<n).map { rank in
            var seen: Set<Int> = []
            return graph.sources(of: rank, round: 0).map { source in
                // If a source is listed twice, its first entry gets the whole weight.
                guard seen.insert(source).inserted else { return 0 }
                let index = edges.firstIndex { $0.a == min(rank, source) && $0.b == max(rank, source) }!
                return best.weights[index]
            }
        }
    }

    /// Makes the edge weights of every rank sum to at most 1. The excess is subtracted equally from its edges, but no
    /// weight becomes negative.
    private static func restrict(_ weights: inout [Double], _ edges: [(a: Int, b: Int)], _ n: Int) {
        for rank in 0..<n {
            let incidentEdges = edges.indices.filter { edges[$0].a == rank || edges[$0].b == rank }
            while true {
                let excess = incidentEdges.reduce(-1) { $0 + weights[$1] }
                let positive = incidentEdges.filter { weights[$0] > 0 }
                if excess <= 1e-12 || positive.isEmpty { break }
                for i in positive { weights[i] = max(0, weights[i] - excess / Double(positive.count)) }
            }
        }
    }
}
