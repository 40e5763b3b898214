// The objective of matrix factorisation with biases, and the SGD step for one rating.
//
//   f(x) = (1/M) sum over the ratings r_ui of 1/2 (y_ui - r_ui)^2 + (l2/2) (b_u^2 + c_i^2 + norm(p_u)^2 + norm(q_i)^2)
//   y_ui = mu + b_u + c_i + <p_u, q_i>
//
// mu, the mean of the training ratings, is a constant. Each rating penalises the parameters that it uses. So the
// parameters of a user or item are penalised once for each of its ratings (Koren, Bell and Volinsky 2009; for least
// squares Zhou et al. 2008). With e = y_ui - r_ui, the SGD step (equation 1.11 of the book) for rating r_ui is:
//
//   p_u -= gamma (e q_i + l2 p_u)     q_i -= gamma (e p_u + l2 q_i)
//   b_u -= gamma (e + l2 b_u)         c_i -= gamma (e + l2 c_i)
//
// Ratings need not be on a five-star scale. If they are s times as large, the factors grow by sqrt(s), but the biases
// grow by s. No single step size or penalty then suits both. So the parameter vector x can hold the biases in units of
// sqrt(s): y_ui = mu + sqrt(s) (b_u + c_i) + <p_u, q_i>. With the penalty s l2 and the step size gamma / s, training
// then behaves exactly as on a five-star scale.

public import DataRows
public import Kernels
package import Platform
public import Synchronization

/// The layout of x: the rows p_u of all users, the rows q_i of all items, K floats each, then all b_u, then all c_i.
@usableFromInline package struct MatrixFactorisation: Sendable, Equatable {
    @usableFromInline package let users: Int
    @usableFromInline package let items: Int
    /// K, the number of factors: the rank of the product of the two matrices.
    @usableFromInline package let factors: Int
    /// mu, the mean of the training ratings.
    @usableFromInline package let mean: Float
    /// The standard deviation of the training ratings, from which the initial parameters and the step size are chosen.
    package let deviation: Float
    /// The strength of the L2 penalty, at least 0.
    @usableFromInline package private(set) var l2: Double
    /// s, the size of the ratings relative to a scale of five stars. It is 1 in a saved model.
    package private(set) var scale: Float = 1
    /// sqrt(s), the unit of the biases in x.
    @usableFromInline package private(set) var biasUnit: Float = 1

    /// Throws if there are no factors, or too many for the model to fit into memory.
    package init(
        users: Int, items: Int, factors: Int, mean: Float, deviation: Float = 1, l2: Double = 0
    ) throws(InputError) {
        // Each user and item has its factors and a bias. From 2^24 factors on, `.max` makes the check below fail.
        let parametersEach = factors.magnitude < 1 << 24 ? factors + 1 : Int.max
        let (count, overflow) = (users + items).multipliedReportingOverflow(by: parametersEach)
        let fitsInBytes = !overflow && count <= Int.max / MemoryLayout<Double>.stride
        guard factors >= 1 && fitsInBytes else {
            throw InputError(
                at: .factors, found: "\(factors)",
                expected: "at least 1, and few enough to fit into memory")
        }
        self.users = users
        self.items = items
        self.factors = factors
        self.mean = mean
        self.deviation = deviation
        self.l2 = l2
    }

    /// Takes the numbers of users and items, the mean and the standard deviation from `ratings`.
    package init(factors: Int, l2: Double = 0, fitting ratings: RatingsDataset) throws(InputError) {
        let mean = ratings.mean
        let rows = unsafe ratings.rows
        let squares = Blocks.sum(of: ratings.rowCount) { block in
            block.reduce(0.0) { sum, row in
                let difference = unsafe Double(rows[row].value) - mean
                return sum + difference * difference
            }
        }
        // If all ratings are equal, the deviation is 0. The lower limit keeps the step size defined.
        let deviation = max((squares / Double(max(1, ratings.rowCount))).squareRoot(), 1e-3)
        try self.init(
            users: ratings.users.count, items: ratings.items.count, factors: factors, mean: Float(mean),
            deviation: Float(deviation), l2: l2)
    }

    /// The same problem for ratings on another `scale`. The penalty is scaled in proportion.
    package func scaled(to scale: Float) -> MatrixFactorisation {
        var shape = self
        shape.l2 *= Double(scale / self.scale)
        shape.scale = scale
        shape.biasUnit = scale.squareRoot()
        return shape
    }

    /// Returns `parameters` with the biases in the unit of `other`, which must have the same layout.
    package func converting(_ parameters: [Float], to other: MatrixFactorisation) -> [Float] {
        if biasUnit == other.biasUnit { return parameters }
        var converted = parameters
        for j in userBiases..<parameterCount { converted[j] *= biasUnit / other.biasUnit }
        return converted
    }

    package var parameterCount: Int { (users + items) * (factors + 1) }

    /// The index in x at which the factors of the items begin. The factors of the users begin at 0.
    @inlinable package var itemFactors: Int { users &* factors }
    /// Where the biases of users begin in x.
    @inlinable package var userBiases: Int { (users &+ items) &* factors }
    /// Where the biases of items begin in x.
    @inlinable package var itemBiases: Int { userBiases &+ users }

    /// Returns biases of 0 and random factors that are uniform in +-sqrt(`deviation` / (4 K)).
    package func initialParameters(seed: UInt64) -> [Float] {
        let start = RandomStream(seed: seed, for: .modelStart)
        let limit = (deviation / (4 * Float(factors))).squareRoot()
        return unsafe Blocks.array(of: parameterCount, length: Blocks.usualLength / 4) { block, parameters in
            // Parameter j takes word j of the random stream, whichever thread draws it.
            var stream = start.skipping(words: block.lowerBound)
            for j in block { unsafe parameters[j] = j < userBiases ? limit * (2 * stream.nextUnitFloat() - 1) : 0 }
        }
    }
}

/// One worker's view of the ratings and of the model, for predictions and gradients.
@usableFromInline @frozen @unsafe package struct RatingStep: @unchecked Sendable {
    // Sendable: no thread writes to the ratings while a view exists, and all accesses to the model are relaxed atomics.

    @usableFromInline package let ratings: UnsafePointer<Rating>
    @usableFromInline package let model: ParameterPointer
    @usableFromInline let shape: MatrixFactorisation
    @usableFromInline let l2: Float

    /// Makes a view that is valid while the ratings and the model exist.
    @inlinable package init(_ shape: MatrixFactorisation, ratings: UnsafePointer<Rating>, model: ParameterPointer) {
        unsafe self.ratings = unsafe ratings
        unsafe self.model = unsafe model
        unsafe self.shape = shape
        unsafe l2 = Float(shape.l2)
    }

    @inlinable @inline(__always) func userFactors(_ rating: Rating) -> ParameterPointer {
        unsafe model + Int(rating.user) &* shape.factors
    }

    @inlinable @inline(__always) func itemFactors(_ rating: Rating) -> ParameterPointer {
        unsafe model + (shape.itemFactors &+ Int(rating.item) &* shape.factors)
    }

    /// Returns the rating r_ui of a row.
    @inlinable @inline(__always) package func target(_ row: Int) -> Float { unsafe ratings[row].value }

    /// Returns the prediction y_ui for a row, whose user and item must be known.
    @inlinable @inline(__always) package func prediction(_ row: Int) -> Float {
        let rating = unsafe ratings[row]
        let product = unsafe factorProduct(userFactors(rating), itemFactors(rating), shape.factors)
        let b = unsafe model + (shape.userBiases &+ Int(rating.user))
        let c = unsafe model + (shape.itemBiases &+ Int(rating.item))
        let biases = unsafe b.pointee.load(ordering: .relaxed) + c.pointee.load(ordering: .relaxed)
        return unsafe product + (shape.biasUnit * biases + shape.mean)
    }

    /// Adds share * gradient of one row, whose error is `derivative`, to `sums`, which has one number per parameter.
    @inlinable package func accumulate<Sum: BinaryFloatingPoint>(
        _ row: Int, derivative: Float, share: Sum, into sums: UnsafeMutablePointer<Sum>
    ) {
        let rating = unsafe ratings[row]
        let p = unsafe userFactors(rating)
        let q = unsafe itemFactors(rating)
        let userStart = unsafe p - model
        let itemStart = unsafe q - model
        let e = share * Sum(derivative)
        let decay = unsafe share * Sum(l2)
        for k in unsafe 0..<shape.factors {
            let pk = unsafe Sum(p[k].load(ordering: .relaxed))
            let qk = unsafe Sum(q[k].load(ordering: .relaxed))
            unsafe sums[userStart + k] += e * qk + decay * pk
            unsafe sums[itemStart + k] += e * pk + decay * qk
        }
        let userBias = unsafe shape.userBiases + Int(rating.user)
        let itemBias = unsafe shape.itemBiases + Int(rating.item)
        let biasGradient = unsafe e * Sum(shape.biasUnit)
        unsafe sums[userBias] += biasGradient + decay * Sum(model[userBias].load(ordering: .relaxed))
        unsafe sums[itemBias] += biasGradient + decay * Sum(model[itemBias].load(ordering: .relaxed))
    }
}

extension MatrixFactorisation {
    /// Returns y_ui at x, without the terms that belong to an unknown user or item.
    @inlinable package func prediction(user: UInt32, item: UInt32, at x: ParameterPointer) -> Float {
        let hasUser = user != Rating.unknown
        let hasItem = item != Rating.unknown
        var y = mean
        if hasUser { unsafe y += biasUnit * x[userBiases + Int(user)].load(ordering: .relaxed) }
        if hasItem { unsafe y += biasUnit * x[itemBiases + Int(item)].load(ordering: .relaxed) }
        guard hasUser && hasItem else { return y }
        return unsafe y + factorProduct(x + Int(user) * factors, x + (itemFactors + Int(item) * factors), factors)
    }
}
