internal import Glibc
package import Platform

/// The eigenvalues of a mixing matrix W, and how fast the ranks reach consensus.
package struct Spectrum: Sendable {
    /// Eigenvalues of W, or of the product over one period, by decreasing real part.
    package let eigenvalues: [SquareMatrix.Eigenvalue]
    /// The factor by which one round reduces the deviation from the mean.
    ///
    /// It is the second-largest modulus of the eigenvalues. If the graph changes between rounds, it is the `period`-th
    /// root of that modulus. rho is 0 if there is only one rank, or if the modulus is no larger than a rounding error.
    package let rho: Double
    /// 1 - rho.
    package var gap: Double { 1 - rho }
    package let period: Int
    /// Whether the matrix of every round is symmetric.
    package let isSymmetric: Bool
    /// The smallest eigenvalue; nil unless all are real.
    package var smallest: Double? {
        eigenvalues.allSatisfy { $0.imaginary == 0 } ? eigenvalues.last?.real : nil
    }
    /// The number of rounds until the deviation from the mean has fallen to 1e-6 of its initial value, in the worst
    /// case; nil if that never happens.
    ///
    /// For some graphs, the number is found by simulation. It is then also nil if more than `mostRounds` rounds are
    /// needed.
    package let roundsToConsensus: Int?
    /// The effective number of neighbours (Vogels et al. 2022): over how many workers the gradient noise in one
    /// worker's model is averaged. It is N on the complete graph, and 1 without edges. It is nil if the graph changes
    /// between rounds.
    ///
    /// The formula is (1/(1 - g)) / ((1/N) sum_i s_i^2 / (1 - g s_i^2)), where the s_i are the singular values of W,
    /// and g is `memory`.
    package let effectiveNeighbours: Double?

    /// The constant g in `effectiveNeighbours`: the fraction of its noise that a random walk keeps from one round to
    /// the next.
    package static let memory = 0.99
    /// The fraction of the initial deviation that counts as consensus.
    private static let consensus = 1e-6
    /// The maximum number of rounds that are simulated to find `roundsToConsensus`.
    package static let mostRounds = 4_000

    /// Computes the spectrum in N^3 time, for up to about a thousand ranks.
    package init(_ mixing: Mixing) throws(InputError) {
        let n = mixing.workers
        period = mixing.period
        let matrices = (0..<period).map { mixing.matrix(round: $0) }
        isSymmetric = matrices.allSatisfy { $0.isSymmetric() }
        var product = SquareMatrix.identity(n)
        for matrix in matrices { product = matrix * product }
        eigenvalues = try product.eigenvalues()
        let mean = 1 / Double(n)
        var uniform = SquareMatrix(count: n)
        for i in 0..<n {
            for j in 0..<n { uniform[i, j] = mean }
        }
        // Skip the largest eigenvalue, whose eigenvector is the consensus state.
        let secondModulus = eigenvalues.map(\.modulus).sorted(by: >).dropFirst().first ?? 0
        let roundingError = 1e-12 * Double(n)
        rho = secondModulus < roundingError ? 0 : min(1, root(secondModulus, period))
        roundsToConsensus = try Self.rounds(matrices, uniform, rho: rho)
        if period == 1 {
            // The eigenvalues of W^T W are the s_i^2.
            let squares = try (product.transposed * product).eigenvalues().map { max(0, $0.real) }
            let noise = squares.reduce(0) { $0 + $1 / (1 - Self.memory * min(1, $1)) } / Double(n)
            effectiveNeighbours = 1 / (1 - Self.memory) / noise
        } else {
            effectiveNeighbours = nil
        }
    }

    /// Computes `roundsToConsensus`. `uniform` is the matrix that gives every rank the exact mean.
    private static func rounds(
        _ matrices: [SquareMatrix], _ uniform: SquareMatrix, rho: Double
    ) throws(InputError) -> Int? {
        if matrices[0].count == 1 { return 0 }
        if matrices.count == 1 && matrices[0].isNormal() {
            // With one normal matrix, the worst deviation shrinks by exactly the factor rho in each round.
            if rho >= 1 - 1e-12 { return nil }
            return rho == 0 ? 1 : max(1, Int((log(consensus) / log(rho)).rounded(.up)))
        }
        // Otherwise rho holds only in the long run, so simulate the rounds.
        if rho >= 1 - 1e-9 { return nil }
        var deviation = SquareMatrix.identity(matrices[0].count) - uniform
        for round in 0..<mostRounds {
            deviation = matrices[round % matrices.count] * deviation
            if try deviation.spectralNorm() <= consensus { return round + 1 }
        }
        return nil
    }
}

private func root(_ x: Double, _ degree: Int) -> Double { degree == 1 ? x : pow(x, 1 / Double(degree)) }
