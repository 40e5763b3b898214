// `relaxed data generate` writes artificial data sets with known constants. Runs on the main thread.

import ArgumentParser
import CommandOptions
import DataTools
import Datasets
import Platform
import Reporting

struct DataGenerateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "generate", abstract: "Write an artificial data set with known constants.",
        subcommands: [GenerateSparseCommand.self, GenerateQuadraticCommand.self, GenerateRatingsCommand.self])
}

extension VerbCommand {
    /// Checks the output options, and opens the file of `--out` or standard output.
    fileprivate func rowWriter() throws -> RowWriter {
        _ = try OutputPlan(given)
        let out = given.out ?? "-"
        // A pipe is the only output, so the command may end when its reader does, as with `| head`.
        if !OutputPlan.isReplaceable(out) { console.endWithReader() }
        return try RowWriter(AtomicFile(replacing: console.file(out), option: "\(Options.output.out)"))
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
        let rows = given.rows ?? 20_000
        let features = given.features ?? 47_236
        let nonzeros = given.nonzeros ?? 73
        guard nonzeros <= max(1, features / 2) else {
            throw InputError(
                at: "\(Options.tools.nonzeros)", found: "\(nonzeros)",
                expected: "at most \(max(1, features / 2)), half of the features")
        }
        // A row needs about 160 bytes per nonzero, because it exists as a set, as a sorted array and as text.
        var estimate = MemoryEstimate()
        estimate.add(160, times: nonzeros)
        try estimate.requireFit(at: "\(Options.tools.nonzeros)", "rows of \(nonzeros) nonzeros")
        var file = try rowWriter()
        try ZipfRows(features: features, nonzeros: nonzeros, weightSeed: given.weightSeed ?? 1)
            .write(rows: rows, seed: given.seed ?? 1, to: &file)
        try file.commit()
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
        let users = given.users ?? 2_000
        let items = given.items ?? 500
        let ratings = given.ratings ?? 100_000
        let factors = given.factors ?? 4
        let noise = given.noise ?? 0.3
        let tools = Options.tools
        var estimate = MemoryEstimate()
        // Each user and each item has its factors and one bias, at 8 bytes each.
        estimate.add(8 * (users + items), times: factors + 1)
        try estimate.requireFit(
            at: "\(tools.users), \(tools.items) and \(Options.model.factors)",
            "a model of \(users) users and \(items) items with \(factors) factors"
        )
        var file = try rowWriter()
        try FactoredRatings(users: users, items: items, factors: factors, noise: noise)
            .write(ratings: ratings, seed: given.seed ?? 1, to: &file)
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
        let problem = try QuadraticRows(
            lipschitz: given.lipschitz ?? 1, sigma: given.sigma ?? 4, varsigma: given.varsigma ?? 0,
            gap: given.gap ?? 0.1,
            parameters: given.parameters ?? 16, workers: given.workerCount(in: 1...100_000) ?? 8)
        var file = try rowWriter()
        try problem.write(rows: given.rows ?? 4_096, to: &file)
        try file.commit()
    }
}
