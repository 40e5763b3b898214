// A code that gives the sum of N gradients without the results of k workers (Tandon et al. 2017). The server's thread
// decodes.

internal import Glibc
internal import Platform

/// Assigns gradients to workers redundantly, so that the sum of all N gradients is known even if any k workers are
/// missing.
///
/// If k + 1 divides N, groups of k + 1 workers compute the same k + 1 gradients. Otherwise the last c < 2 (k + 1)
/// workers have a cyclic code, given by a c by c matrix B. Worker n sends f_n = sum_j B_nj g_j, which combines k + 1
/// gradients. For each set of c - k workers there are numbers a with sum_n a_n f_n = sum_j g_j.
///
/// The cyclic code is as short as possible, because short codes are better conditioned; one cycle of all N workers
/// would soon be useless. If the sums of even c workers are not precise enough in float32, these workers form one more
/// group, and each of them computes all c gradients.
final class GradientCode: @unchecked Sendable {
    // Sendable: only the server's thread changes it, or the coordinator while that thread is idle.

    /// The number of workers, N.
    let workers: Int
    /// The number of workers that may be missing, k.
    let tolerated: Int
    /// The number of workers that use the cyclic code, c; 0 if no cyclic code is used.
    let cyclic: Int
    /// The number of groups of workers that compute the same gradients.
    let groups: Int
    /// The k + 1 nonzero numbers in each row of B, rounded to float32 as the workers have them. Row 0 belongs to the
    /// first of the last c workers.
    private let rows: [[Double]]
    /// The coefficients a computed so far, for each set of workers whose sums were received.
    private var decodings: [[Int]: [Double]] = [:]
    /// The largest condition number of any decoding so far; 1 without the cyclic code. The condition number is the
    /// factor by which decoding can amplify a relative error in the workers' sums f_n, assuming similar gradients g_j.
    private(set) var largestCondition = 1.0

    /// With `hasOnlyGroups`, no cyclic code is used, so that the server can use each worker's sum without decoding.
    ///
    /// - Precondition: k is in 0..<N.
    init(workers: Int, tolerated: Int, hasOnlyGroups: Bool = false) {
        precondition((0..<workers).contains(tolerated), "\(tolerated) of \(workers) workers")
        self.workers = workers
        self.tolerated = tolerated
        cyclic = hasOnlyGroups ? 0 : Self.cyclicCount(workers: workers, tolerated: tolerated)
        groups = cyclic == 0 ? max(1, workers / (tolerated + 1)) : (workers - cyclic) / (tolerated + 1)
        rows = cyclic > 0 ? Self.waveCode(cyclic, tolerated) : []
    }

    /// The largest number of decodings that are kept.
    private static let mostDecodings = 1_000

    /// The number of workers in groups. They come before those with the cyclic code.
    var repeated: Int { workers - cyclic }

    /// The group of worker `n`, if it is in one. Without a cyclic code, the last group includes the workers that are
    /// left over.
    func group(of n: Int) -> Int { min(n / (tolerated + 1), groups - 1) }

    /// The workers whose gradients worker `n` computes: k + 1, or up to 2 k + 1 in a group with workers that were left
    /// over.
    func partitions(of n: Int) -> [Int] {
        if n < repeated { return Array(members(ofGroup: group(of: n))) }
        return (0...tolerated).map { repeated + (n - repeated + $0) % cyclic }
    }

    /// The workers of a group. Each computes the gradients of all of them.
    func members(ofGroup group: Int) -> Range<Int> {
        let first = group * (tolerated + 1)
        return first..<(cyclic == 0 && group == groups - 1 ? workers : first + tolerated + 1)
    }

    /// B_nj for each of `partitions(of: n)`.
    func coefficients(of n: Int) -> [Float] {
        n < repeated ? Array(repeating: 1, count: partitions(of: n).count) : rows[n - repeated].map { Float($0) }
    }

    // MARK: The cyclic code

    /// The largest condition number that is accepted. It keeps the error of a decoded float32 sum below 10^-5. That
    /// error is about 5e-8 times the condition number, and several times as much if gradients partly cancel.
    static let largestAllowed = 50.0

    /// The number c of workers that use the cyclic code; 0 if none is left over, or if it would be imprecise.
    static func cyclicCount(workers: Int, tolerated: Int) -> Int {
        let leftOver = workers % (tolerated + 1)
        let cyclic = tolerated + 1 + leftOver
        guard leftOver != 0 else { return 0 }
        let isPrecise = worstCondition(cyclic: cyclic, tolerated: tolerated) != nil
        return isPrecise ? cyclic : 0
    }

    /// The largest condition number over all sets of missing workers, or nil if it exceeds `largestAllowed`. Only sets
    /// of adjacent workers are tried, because they are the worst.
    static func worstCondition(cyclic: Int, tolerated: Int) -> Double? {
        // The condition number is 2 k for a cycle of k + 2 workers, and larger for longer cycles. Since c <= 2 k + 1,
        // a cycle with more than `largestAllowed` workers cannot pass.
        guard Double(cyclic) <= largestAllowed else { return nil }
        let rows = waveCode(cyclic, tolerated)
        var worst = 1.0
        for first in 0..<cyclic {
            let received = (0..<cyclic - tolerated).map { (first + $0) % cyclic }.sorted()
            guard let solution = decoded(received, rows), solution.condition <= largestAllowed else { return nil }
            worst = max(worst, solution.condition)
        }
        return worst
    }

    /// The rows of the code matrix B for c = `count` workers, of which any k can be missing.
    ///
    /// Following section 4 of the paper, choose k vectors whose elements sum to 0, such that any k of their columns are
    /// independent. The rows of B are orthogonal to these vectors. Any c - k rows then span the whole orthogonal space,
    /// which contains the vector of ones.
    ///
    /// Here the k vectors are the lowest sine and cosine waves on a circle of points, periodic for odd k and
    /// antiperiodic for even k. No sum of these waves has more than k - 1 zeros (the cyclic codes of Raviv et al. 2018,
    /// for any c and k). Weights w of alternating signs make each wave sum to 0. A row has k + 1 nonzeros. It comes
    /// from the divided difference on its points, 1 / prod_j sin((p_i - p_j) / 2), which is orthogonal to the
    /// unweighted waves.
    private static func waveCode(_ count: Int, _ tolerated: Int) -> [[Double]] {
        let isAntiperiodic = tolerated.isMultiple(of: 2)
        let points = (0..<count).map { 2 * Double.pi * Double($0) / Double(count) }
        var waves: [[Double]] = isAntiperiodic ? [] : [points.map { _ in 1 }]
        var frequency = isAntiperiodic ? 0.5 : 1
        while waves.count < tolerated {
            waves += [points.map { cos(frequency * $0) }, points.map { sin(frequency * $0) }]
            frequency += 1
        }
        // The weights w: alternating signs, minus their projections onto the waves. The projections are nonzero if the
        // signs do not alternate all the way round the circle.
        let signs = (0..<count).map { $0.isMultiple(of: 2) ? 1.0 : -1 }
        var weights = signs
        for wave in waves {
            let projection = zip(wave, signs).reduce(0) { $0 + $1.0 * $1.1 } / wave.reduce(0) { $0 + $1 * $1 }
            for i in weights.indices { weights[i] -= projection * wave[i] }
        }
        return (0..<count).map { n in
            // Indices beyond the end start again at 0. An antiperiodic wave has the other sign there.
            let indices = Array(n...n + tolerated)
            let dividedDifferences = indices.map { i in
                indices.reduce(1.0) { product, j in
                    i == j ? product : product / sin(Double.pi * Double(i - j) / Double(count))
                }
            }
            let row = zip(indices, dividedDifferences).map { i, difference in
                let sign = i >= count && isAntiperiodic ? -1.0 : 1
                return difference * sign / weights[i % count]
            }
            // Scale the row so that it begins with 1.
            return row.map { Double(Float($0 / row[0])) }
        }
    }

    // MARK: Decoding

    /// The decoding coefficients a for `received`, which lists c - k workers of the cyclic code in ascending order. Nil
    /// if no such coefficients exist.
    func decoding(of received: [Int]) -> [Double]? {
        if let known = decodings[received] { return known }
        guard let solution = Self.decoded(received.map { $0 - repeated }, rows) else { return nil }
        if decodings.count == Self.mostDecodings { decodings = [:] }
        decodings[received] = solution.coefficients
        largestCondition = max(largestCondition, solution.condition)
        return solution.coefficients
    }

    /// The decoding coefficients for the rows `received` of B, and their condition number; nil if there are none.
    private static func decoded(_ received: [Int], _ rows: [[Double]]) -> (coefficients: [Double], condition: Double)? {
        // Solve a^T B = 1. Only c - k of these c equations are needed, and the elimination picks those with the largest
        // pivots.
        var equations = [[Double]](repeating: [Double](repeating: 0, count: received.count), count: rows.count)
        for (i, n) in received.enumerated() {
            for (j, value) in rows[n].enumerated() { equations[(n + j) % rows.count][i] = value }
        }
        guard let coefficients = solve(rows: equations, right: [Double](repeating: 1, count: rows.count)) else {
            return nil
        }
        // The condition number is (1/c) sum_n |a_n| sum_j |B_nj|. It is 1 if no terms cancel.
        var sum = 0.0
        for (n, coefficient) in zip(received, coefficients) {
            let rowNorm = rows[n].reduce(0.0) { $0 + abs($1) }
            sum += abs(coefficient) * rowNorm
        }
        return sum.isFinite ? (coefficients, sum / Double(rows.count)) : nil
    }
}

/// Solves linear equations by elimination with row pivots. There must be a solution and at least as many equations as
/// unknowns. Returns nil if the equations do not determine the solution.
private func solve(rows: [[Double]], right: [Double]) -> [Double]? {
    let unknowns = rows.first?.count ?? 0
    var rows = zip(rows, right).map { $0 + [$1] }
    for column in 0..<unknowns {
        let pivot = (column..<rows.count).max { abs(rows[$0][column]) < abs(rows[$1][column]) }
        guard let pivot, abs(rows[pivot][column]) > 0, rows[pivot][column].isFinite else { return nil }
        rows.swapAt(column, pivot)
        for i in column + 1..<rows.count where rows[i][column] != 0 {
            let factor = rows[i][column] / rows[column][column]
            for j in column...unknowns { rows[i][j] -= factor * rows[column][j] }
        }
    }
    var solution = [Double](repeating: 0, count: unknowns)
    for i in (0..<unknowns).reversed() {
        let rest = (i + 1..<unknowns).reduce(rows[i][unknowns]) { $0 - rows[i][$1] * solution[$1] }
        solution[i] = rest / rows[i][i]
    }
    return solution
}
