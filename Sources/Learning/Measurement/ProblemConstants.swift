/// An estimate of one constant of a problem, such as the variance of its gradients.
public struct EstimatedConstant: Codable, Sendable, Equatable {
    /// The estimate, in the unit of the constant.
    public var value: Double
    /// The standard error, if the value is a mean over random draws. If the value was computed from all rows, this is
    /// the largest error to expect.
    public var standardError: Double

    package init(_ value: Double, standardError: Double) {
        self.value = value
        self.standardError = standardError
    }

    /// The mean of independent values. The standard error of a single value is NaN.
    package init(meanOf values: [Double]) {
        precondition(!values.isEmpty, "a mean of no values")
        let count = Double(values.count)
        let mean = Double.mean(of: values)
        let squares = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
        self.init(mean, standardError: (squares / (count - 1) / count).squareRoot())
    }
}

/// The constants that the book's theorems need, measured for a problem at some points.
///
/// The theorems assume bounds for every x, so they use the largest measured value.
public struct ProblemConstants: Codable, Sendable, Equatable {
    /// The method by which the Lipschitz constant L was estimated.
    public enum LipschitzMethod: String, CaseIterable, Codable, Sendable {
        /// The largest eigenvalue of the Hessian, by power iteration.
        case hessian
        /// For problems without a Hessian: the largest ratio norm(f'(x) - f'(y)) / norm(x - y), where x and y are
        /// successive points of a descent.
        case ratio
    }

    /// The constants at one point x.
    public struct Place: Codable, Sendable, Equatable {
        /// The name of the point: `start` for the initial model x_1, or `end` for the best point of a descent from
        /// there.
        public var name: String
        /// L, the Lipschitz constant of the gradient.
        public var lipschitz: EstimatedConstant
        /// The squared norm of the full gradient at x.
        public var gradientNormSquared: Double
        /// sigma^2, the variance of the gradient of one row.
        public var noiseVariance: EstimatedConstant
        /// varsigma^2, the spread between the workers' data; nil for one worker.
        public var spreadVariance: EstimatedConstant?
        /// The errors of each codec on minibatch gradients at x.
        public var codecs: [CodecErrors]

        package init(
            name: String, lipschitz: EstimatedConstant, gradientNormSquared: Double, noiseVariance: EstimatedConstant,
            spreadVariance: EstimatedConstant?, codecs: [CodecErrors]
        ) {
            self.name = name
            self.lipschitz = lipschitz
            self.gradientNormSquared = gradientNormSquared
            self.noiseVariance = noiseVariance
            self.spreadVariance = spreadVariance
            self.codecs = codecs
        }
    }

    /// The errors of a codec Q on minibatch gradients g.
    public struct CodecErrors: Codable, Sendable, Equatable {
        /// The name of the codec Q, with its settings.
        public var codec: String
        /// alpha, the mean of norm(Q(g) - g)^2 / norm(g)^2.
        public var relativeError: EstimatedConstant
        /// sigma'^2, the mean of norm(Q(g) - g)^2.
        public var variance: EstimatedConstant
        /// sigma'^2 with error feedback, which adds the last message's error to the next gradient. The value is taken
        /// after the error has settled, and is nil if it keeps growing.
        public var varianceWithFeedback: EstimatedConstant?

        package init(
            codec: String, relativeError: EstimatedConstant, variance: EstimatedConstant,
            varianceWithFeedback: EstimatedConstant?
        ) {
            self.codec = codec
            self.relativeError = relativeError
            self.variance = variance
            self.varianceWithFeedback = varianceWithFeedback
        }
    }

    /// The constants at the start and at the end of a descent.
    public var places: [Place]
    /// f(x_1) - f*, where f* is the lowest value that the descent has reached.
    public var gap: EstimatedConstant
    /// How the Lipschitz constant L was found.
    public var lipschitzMethod: LipschitzMethod
    /// The number of workers, N.
    public var workers: Int
    /// The minibatch size B of the compressed gradients.
    public var batchSize: Int
    /// The number of rows used for L and for the descent; nil for all.
    public var sampledRows: Int?

    package init(
        places: [Place], gap: EstimatedConstant, lipschitzMethod: LipschitzMethod, workers: Int, batchSize: Int,
        sampledRows: Int?
    ) {
        self.places = places
        self.gap = gap
        self.lipschitzMethod = lipschitzMethod
        self.workers = workers
        self.batchSize = batchSize
        self.sampledRows = sampledRows
    }
}

/// The constants of the book's theorems. Each theorem uses the constants that occur in it, and ignores the others.
public struct TheoremConstants: Codable, Sendable, Equatable {
    /// L of Assumption 1, the Lipschitz constant of the gradient.
    public var lipschitz: Double
    /// f(x_1) - f*.
    public var gap: Double
    /// sigma, the noise of one worker's minibatch gradient.
    public var noise = 0.0
    /// The number of workers, N.
    public var workers = 1
    /// sigma' of Assumption 4, the noise of the codec.
    public var codecNoise = 0.0
    /// varsigma of Assumption 6, the spread between the workers' data.
    public var spread = 0.0
    /// rho of Assumption 7, the second-largest eigenvalue modulus of the mixing matrix.
    public var rho = 0.0
    /// tau of Assumption 5, the largest staleness.
    public var delay = 0.0

    /// Creates the constants from L, the Lipschitz constant of the gradient, and the initial gap f(x) - f*. The others
    /// get their defaults.
    public init(lipschitz: Double, gap: Double) {
        self.lipschitz = lipschitz
        self.gap = gap
    }
}

extension Double {
    /// The mean of `values`, which must not be empty. If all values are equal, the mean is exactly that value, so that
    /// deviations from it are 0 and not rounding errors.
    package static func mean(of values: [Double]) -> Double {
        let first = values[0].isFinite ? values[0] : 0
        return first + values.reduce(0) { $0 + ($1 - first) } / Double(values.count)
    }
}
