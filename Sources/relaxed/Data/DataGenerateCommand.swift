// `relaxed data generate` writes artificial data sets with known constants. It runs on the main thread.

import ArgumentParser
import CommandOptions
import Datasets
import Foundation
import Kernels
import Platform
import Reporting

struct DataGenerateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "generate", abstract: "Write an artificial data set with known constants.",
        subcommands: [GenerateSparseCommand.self, GenerateQuadraticCommand.self, GenerateRatingsCommand.self])
}

extension VerbCommand {
    fileprivate func rowWriter() throws -> RowWriter {
        try RowWriter(AtomicFile(replacing: given.out ?? "-", option: "\(Options.output.out)"))
    }
}

struct GenerateSparseCommand: VerbCommand {
    static let verb = Verb.generateSparse
    static let configuration = described(
        "Write sparse rows of two classes, with Zipf-distributed features.",
        more: """
            Writes LIBSVM text. The feature of rank r is drawn with a probability proportional to 1 / (r + 30). Every \
            value is 1 / sqrt(nonzeros). The label is the sign of the sum of the features' hidden weights, but one \
            label in 20 is flipped.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let (rows, features, nonzeros) = (given.rows ?? 20_000, given.features ?? 47_236, given.nonzeros ?? 73)
        guard nonzeros <= max(1, features / 2) else {
            throw InputError(
                at: "\(Options.tools.nonzeros)", found: "\(nonzeros)",
                expected: "at most \(max(1, features / 2)), half of the features")
        }
        // A row needs about 160 bytes per nonzero, because it exists as a set, as a sorted array and as text.
        var estimate = MemoryEstimate()
        estimate.add(160, times: nonzeros)
        try estimate.requireFit(at: "\(Options.tools.nonzeros)", "rows of \(nonzeros) nonzeros")
        let ranks = log(Double(features + 30) / 30)
        var stream = RandomStream(seed: given.seed ?? 1, for: .madeUpData)
        var file = try rowWriter()
        let value = 1 / Double(nonzeros).squareRoot()
        // The weights of the most frequent features are computed only once.
        let frequent = (0..<min(features, 1 << 16)).map(weight)
        for _ in 0..<rows {
            var found: Set<Int> = []
            var sum = 0.0
            while found.count < nonzeros {
                let rank = min(features - 1, Int(30 * (exp(ranks * stream.nextUnitDouble()) - 1)))
                if found.insert(rank).inserted { sum += rank < frequent.count ? frequent[rank] : weight(rank) }
            }
            let isWrong = stream.next(upperBound: 20) == 0
            try file.addSparse(
                Label((sum > 0) != isWrong ? 1 : -1), found.sorted().map { (index: $0, value: Double(Float(value))) })
        }
        try file.commit()
    }

    private func weight(_ rank: Int) -> Double {
        var own = RandomStream(seed: given.weightSeed ?? 1, for: .madeUpData, rank: UInt32(rank))
        return own.nextNormal()
    }
}

struct GenerateRatingsCommand: VerbCommand {
    static let verb = Verb.generateRatings
    static let configuration = described(
        "Write ratings from a random matrix factorisation, with noise.",
        more: """
            Writes CSV with the columns user, item and rating. A rating is 3.5 + b_u + c_i + <p_u, q_i> + noise. The \
            biases b and c have standard deviation 0.3, and <p_u, q_i> has 1. The best possible RMSE is --noise, the \
            standard deviation of the noise.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let (users, items, ratings) = (given.users ?? 2_000, given.items ?? 500, given.ratings ?? 100_000)
        let (factors, noise) = (given.factors ?? 4, given.noise ?? 0.3)
        let tools = Options.tools
        var estimate = MemoryEstimate()
        estimate.add(8 * (users + items), times: factors + 1)
        try estimate.requireFit(
            at: "\(tools.users), \(tools.items) and \(Options.model.factors)",
            "a model of \(users) users and \(items) items with \(factors) factors"
        )
        var stream = RandomStream(seed: given.seed ?? 1, for: .madeUpData)
        func normals(_ count: Int, _ deviation: Double) -> [Double] {
            (0..<count).map { _ in deviation * stream.nextNormal() }
        }
        let spread = pow(Double(factors), -0.25)
        let (p, q) = (normals(users * factors, spread), normals(items * factors, spread))
        let (b, c) = (normals(users, 0.3), normals(items, 0.3))
        var file = try rowWriter()
        try file.add("user,item,rating\n")
        for row in 0..<ratings {
            let user = row * users / ratings
            let item = Int(stream.next(upperBound: UInt64(items)))
            var value = 3.5 + b[user] + c[item] + noise * stream.nextNormal()
            for k in 0..<factors { value += p[user * factors + k] * q[item * factors + k] }
            try file.add("\(user + 1),\(item + 1),\(Float(value))\n")
        }
        try file.commit()
    }
}

struct GenerateQuadraticCommand: VerbCommand {
    static let verb = Verb.generateQuadratic
    static let configuration = described(
        "Write a least-squares problem with given L, sigma and varsigma.",
        more: """
            Writes LIBSVM text. Train on it with --objective squared --no-intercept. At x_1 = 0 the gradients of the \
            rows have variance sigma^2. With --partition consecutive, those of the N workers have variance varsigma^2. \
            The eigenvalues fall from L to L / 4.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let made = try QuadraticRows(given)
        var file = try rowWriter()
        try made.write(rows: given.rows ?? 4_096, to: &file)
        try file.commit()
    }
}

/// Rows with the loss (1/2) (a x_i - y)^2, which depends on a single coordinate. Their mean is a quadratic with known
/// constants at x = 0.
///
/// The eigenvalues lambda_i have the mean m. A row of worker n has a = sqrt(d lambda_i) and y = sqrt(2 gap) ± u p_n ±
/// s, where the p_n of the N workers have mean 0 and mean square 1. Then varsigma^2 = m u^2 and sigma^2 = m (d (2 gap +
/// u^2 + s^2) - 2 gap).
private struct QuadraticRows {
    private let eigenvalues: [Double]
    private let workers: Int
    private let center: Double
    /// u, the shift between workers.
    private let shift: Double
    /// s, the noise of a row.
    private let noise: Double

    init(_ given: GivenOptions) throws(InputError) {
        let (lipschitz, sigma, varsigma) = (given.lipschitz ?? 1, given.sigma ?? 4, given.varsigma ?? 0)
        let (gap, parameters) = (given.gap ?? 0.1, given.parameters ?? 16)
        let workers = try given.workerCount(in: 1...100_000) ?? 8
        // Within these limits all numbers of the rows are finite as 32-bit floats.
        let tools = Options.tools
        for (option, value, least) in [
            (tools.lipschitz, lipschitz, 1e-15), (tools.sigma, sigma, 0), (tools.varsigma, varsigma, 0),
            (tools.gap, gap, 0),
        ] where !(least...1e15).contains(value) {
            throw InputError(at: "\(option)", found: "\(value)", expected: "\(least.shortest) to 1e15")
        }
        guard (1...100_000).contains(parameters) else {
            throw InputError(at: "\(tools.parameters)", found: "\(parameters)", expected: "1 to 100000")
        }
        guard 2 * parameters * workers <= 100_000_000 else {
            throw InputError(
                at: "\(tools.parameters)", found: "\(parameters) for \(workers) workers",
                expected: "at most \(50_000_000 / workers): each parameter needs 2 rows per worker, "
                    + "and the limit is 100000000 rows")
        }
        if workers == 1 && varsigma > 0 {
            throw InputError(at: "\(tools.varsigma)", "needs \(Options.run.workers) 2 or more")
        }
        let d = Double(parameters)
        eigenvalues = (0..<parameters).map { lipschitz * (1 - 0.75 * Double($0) / max(1, d - 1)) }
        let mean = eigenvalues.reduce(0, +) / d
        let shiftSquared = varsigma * varsigma / mean
        let noiseSquared = (sigma * sigma / mean + 2 * gap) / d - 2 * gap - shiftSquared
        guard noiseSquared >= 0 else {
            let least = (mean * (d * (2 * gap + shiftSquared) - 2 * gap)).squareRoot()
            throw InputError(
                at: "\(tools.sigma)", found: "\(sigma)",
                // The limit is printed a little too large, so that the rounded number is accepted.
                expected:
                    "at least \(Quantity.number(1.001 * least)), or a smaller \(tools.gap), \(tools.varsigma) "
                    + "or \(tools.parameters)"
            )
        }
        self.workers = workers
        center = (2 * gap).squareRoot()
        shift = shiftSquared.squareRoot()
        noise = noiseSquared.squareRoot()
    }

    /// Writes at least `rows` rows, worker after worker. In the rows of each worker, every coordinate and both signs of
    /// s occur equally often.
    func write(rows: Int, to file: inout RowWriter) throws {
        let (d, n) = (eigenvalues.count, Double(workers))
        let rounds = max(1, (rows + 2 * d * workers - 1) / (2 * d * workers))
        for worker in 0..<workers {
            let place = workers == 1 ? 0 : (2 * Double(worker) - n + 1) * (3 / (n * n - 1)).squareRoot()
            for _ in 0..<rounds {
                for (i, eigenvalue) in eigenvalues.enumerated() {
                    for sign in [noise, -noise] {
                        // The sign alternates between the coordinates. Otherwise one worker would have the largest
                        // targets in all of them.
                        let target = center + (i.isMultiple(of: 2) ? shift : -shift) * place + sign
                        try file.add("\(Float(target)) \(i + 1):\(Float((Double(d) * eigenvalue).squareRoot()))\n")
                    }
                }
            }
        }
    }
}
