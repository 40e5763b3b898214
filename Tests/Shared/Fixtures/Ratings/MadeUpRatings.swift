// Makes synthetic ratings with known factors, for tests and benchmarks. One thread uses it.

package import Datasets
internal import Glibc
internal import Kernels

/// Ratings r_ui = 3.5 + b_u + c_i + <p_u, q_i> + noise of a hidden model. The products <p_u, q_i> have a standard
/// deviation of 1.
package struct MadeUpRatings {
    package var users: Int
    package var items: Int
    /// The rank of the hidden model.
    package var rank: Int
    package var ratings: Int
    /// The standard deviation of the noise.
    package var noise: Double
    /// If set, the item with popularity rank r is drawn with a probability proportional to 1 / (r + `popularity`). If
    /// nil, all items are equally likely.
    package var popularity: Double?

    package init(users: Int, items: Int, rank: Int, ratings: Int, noise: Double, popularity: Double? = nil) {
        self.users = users
        self.items = items
        self.rank = rank
        self.ratings = ratings
        self.noise = noise
        self.popularity = popularity
    }

    /// The training ratings, ordered by user as in files, and a test set with every fifth rating.
    package func sets(seed: UInt64) throws -> (train: RatingsDataset, test: RatingsDataset) {
        var stream = RandomStream(seed: seed)
        func normals(_ count: Int, _ deviation: Double) -> [Double] {
            (0..<count).map { _ in deviation * stream.nextNormal() }
        }
        let spread = pow(Double(rank), -0.25)
        let (p, q) = (normals(users * rank, spread), normals(items * rank, spread))
        let (b, c) = (normals(users, 0.3), normals(items, 0.3))
        let all = (0..<ratings).map { row in
            let user = row * users / ratings
            var item = Int(stream.next(upperBound: UInt64(items)))
            if let popularity {
                item = Int(popularity * (pow((Double(items) + popularity) / popularity, stream.nextUnitDouble()) - 1))
                // Scatters the popular items over all item numbers.
                item = min(item, items - 1) * 40_503 % items
            }
            var value = 3.5 + b[user] + c[item] + noise * stream.nextNormal()
            for k in 0..<rank { value += p[user * rank + k] * q[item * rank + k] }
            return Rating(user: UInt32(user), item: UInt32(item), value: Float(value))
        }
        let (rest, held) = try RatingsDataset(userCount: users, itemCount: items, all).split(holdingOutEvery: 5)
        return (rest, held)
    }
}
