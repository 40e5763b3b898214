// Writes the ratings of `relaxed data generate ratings`. The main thread uses this code.

package import Datasets
import Glibc
import Kernels
import Platform

/// Ratings from a random matrix factorisation: 3.5 + b_u + c_i + <p_u, q_i> + noise. User u and item i have
/// the biases b_u and c_i, and the vectors of factors p_u and q_i.
package struct FactoredRatings {
    private let users: Int
    private let items: Int
    private let factors: Int
    /// The standard deviation of the noise.
    private let noise: Double

    package init(users: Int, items: Int, factors: Int, noise: Double) {
        self.users = users
        self.items = items
        self.factors = factors
        self.noise = noise
    }

    package func write(ratings: Int, seed: UInt64, to file: inout RowWriter) throws {
        var stream = RandomStream(seed: seed, for: .madeUpData)
        func normals(_ count: Int, _ deviation: Double) -> [Double] {
            (0..<count).map { _ in deviation * stream.nextNormal() }
        }
        // <p_u, q_i> has the variance factors * spread^4, which this makes 1.
        let spread = pow(Double(factors), -0.25)
        let p = normals(users * factors, spread)
        let q = normals(items * factors, spread)
        let b = normals(users, 0.3)
        let c = normals(items, 0.3)
        try file.add(CSVRow.text(["user", "item", "rating"]))
        for row in 0..<ratings {
            let user = row * users / ratings
            let item = Int(stream.next(upperBound: UInt64(items)))
            var value = 3.5 + b[user] + c[item] + noise * stream.nextNormal()
            for k in 0..<factors { value += p[user * factors + k] * q[item * factors + k] }
            try file.add(CSVRow.text([user + 1, item + 1, CSVCell(number: "\(Float(value))")]))
        }
    }
}
