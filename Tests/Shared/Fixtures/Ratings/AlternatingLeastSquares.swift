// Factorises matrices by alternating least squares (Zhou et al. 2008), the baseline for stochastic gradients. One
// thread runs it, with plain loops.

package import DataRows
package import Losses

/// Minimises the objective of `MatrixFactorisation` exactly, in turn over all (p_u, b_u) and over all (q_i, c_i).
package struct AlternatingLeastSquares {
    package let shape: MatrixFactorisation
    /// The parameters of the model, in the layout of `shape`.
    package private(set) var x: [Double]

    /// Starts from the same x_0 as a run with `seed`, and runs `sweeps` sweeps.
    package init(_ shape: MatrixFactorisation, on ratings: RatingsDataset, sweeps: Int, seed: UInt64) {
        self.shape = shape
        x = shape.initialParameters(seed: seed).map(Double.init)
        var byUser = [[Rating]](repeating: [], count: shape.users)
        var byItem = [[Rating]](repeating: [], count: shape.items)
        for row in 0..<ratings.rowCount {
            byUser[Int(ratings[row].user)].append(ratings[row])
            byItem[Int(ratings[row].item)].append(ratings[row])
        }
        for _ in 0..<sweeps {
            for (user, ratings) in byUser.enumerated() {
                solve(user * shape.factors, shape.userBiases + user, ratings) { rating in
                    (shape.itemFactors + Int(rating.item) * shape.factors, shape.itemBiases + Int(rating.item))
                }
            }
            for (item, ratings) in byItem.enumerated() {
                solve(shape.itemFactors + item * shape.factors, shape.itemBiases + item, ratings) { rating in
                    (Int(rating.user) * shape.factors, shape.userBiases + Int(rating.user))
                }
            }
        }
    }

    /// Solves (A^T A + n l2 I) w = A^T y. A has a row for each of the n ratings: the factors of the other side, and a
    /// 1. The y of a rating is its value without the mean and the other side's bias.
    private mutating func solve(
        _ factors: Int, _ bias: Int, _ ratings: [Rating], other: (Rating) -> (factors: Int, bias: Int)
    ) {
        if ratings.isEmpty { return }
        let size = shape.factors + 1
        var matrix = [Double](repeating: 0, count: size * size)
        var w = [Double](repeating: 0, count: size)
        for j in 0..<size { matrix[j * size + j] = Double(ratings.count) * shape.l2 }
        for rating in ratings {
            let other = other(rating)
            let row = x[other.factors..<other.factors + shape.factors] + [1]
            let y = Double(rating.value) - Double(shape.mean) - x[other.bias]
            for j in 0..<size {
                let a = row[row.startIndex + j]
                w[j] += a * y
                for k in 0...j { matrix[j * size + k] += a * row[row.startIndex + k] }
            }
        }
        // Cholesky factorisation in place, then forward and back substitution.
        for j in 0..<size {
            for k in 0...j {
                var sum = matrix[j * size + k]
                for l in 0..<k { sum -= matrix[j * size + l] * matrix[k * size + l] }
                matrix[j * size + k] = k == j ? max(sum, 1e-12).squareRoot() : sum / matrix[k * size + k]
            }
            for l in 0..<j { w[j] -= matrix[j * size + l] * w[l] }
            w[j] /= matrix[j * size + j]
        }
        for j in (0..<size).reversed() {
            for l in j + 1..<size { w[j] -= matrix[l * size + j] * w[l] }
            w[j] /= matrix[j * size + j]
        }
        for k in 0..<shape.factors { x[factors + k] = w[k] }
        x[bias] = w[shape.factors]
    }

    /// The root of the mean squared error. Unknown users and items have a bias of 0 and no factors.
    package func rootMeanSquaredError(on ratings: RatingsDataset) -> Double {
        var sum = 0.0
        for row in 0..<ratings.rowCount {
            let rating = ratings[row]
            let (user, item) = (Int(rating.user), Int(rating.item))
            let (hasUser, hasItem) = (rating.user != Rating.unknown, rating.item != Rating.unknown)
            var y = Double(shape.mean)
            if hasUser { y += x[shape.userBiases + user] }
            if hasItem { y += x[shape.itemBiases + item] }
            if hasUser && hasItem {
                for k in 0..<shape.factors {
                    y += x[user * shape.factors + k] * x[shape.itemFactors + item * shape.factors + k]
                }
            }
            sum += (y - Double(rating.value)) * (y - Double(rating.value))
        }
        return (sum / Double(ratings.rowCount)).squareRoot()
    }
}
