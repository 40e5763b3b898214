// `bench-ratings` measures matrix factorisation by stochastic gradients: its kernels, its reader,
// hogwild's layouts, and its test error compared with alternating least squares. The main thread starts the workers.

import ArgumentParser
import BenchSupport
import Datasets
import Foundation
import Measurement
import Platform
import RatingExperiments
import Reporting
import Training

@main struct Ratings: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-ratings",
        abstract: "Measure matrix factorisation on synthetic ratings, and on the ratings of a file.")

    @Option(help: "Number of measured rounds.") var rounds = 7
    @Option(
        help: .init(
            "Also train on the ratings in this file. Every fifth one is held out for testing.", valueName: "file"))
    var data: String?
    @Option(help: "Number of factors, K, in the speed part and with --data.") var factors = 16
    @Option(help: .init("L2 penalty for the ratings of --data.", valueName: "l2")) var l2 = 0.15
    @Option(help: "Parts to run, separated by commas: kernels, parsing, speed, learning.") var parts =
        "kernels,parsing,speed,learning"
    @Flag(help: "Do a small part of the work, to see whether it runs. The figures then mean nothing.") var brief = false

    /// A number of users, items or ratings, or a hundredth of it with `--brief`.
    private func scaled(_ count: Int) -> Int { brief ? count / 100 : count }

    func run() throws {
        try requirePositive(["--rounds": rounds, "--factors": factors])
        var verdicts: [Verdict] = []
        for part in parts.split(separator: ",") {
            switch part {
            case "kernels": verdicts += try kernels()
            case "parsing": verdicts += try parsing()
            case "speed": verdicts += try speed()
            case "learning": verdicts += try learning()
            default: throw ValidationError("found part '\(part)', expected kernels, parsing, speed or learning")
            }
        }
        for verdict in verdicts { print(verdict) }
    }

    private static func team(_ workers: Int) throws -> WorkerTeam {
        try WorkerTeam(placement: Placement(.physicalFirst, workers: workers, on: .ofThisMachine()))
    }

    // MARK: Kernels

    /// Measures a prediction and a step for each rating. There are so few users and items that their factors stay in
    /// the caches.
    private func kernels() throws -> [Verdict] {
        let team = try Self.team(1)
        return try [8, 16, 32, 64, 128].map { factors in
            let rows = try FactorRows(factors: factors, passes: brief ? 1 : 40)
            let contest = try Contest(
                rounds: rounds, unit: "ns/rating",
                [
                    .init("kernels") { rows.time(team) { rows.run() } },
                    .init("plain loop") { rows.time(team) { rows.runPlain() } },
                ])
            print("\(factors) factors")
            print(contest.rendered(reference: "plain loop"))
            try rows.check()
            let medians = contest.figures.map { $0.quantile(0.5) }
            return Verdict(
                "\(factors) factors, kernels relative to a plain loop", figure: medians[0], reference: medians[1],
                unit: "ns",
                ratio: contest.ratio(of: "kernels", to: "plain loop"), .atMost(1))
        }
    }

    // MARK: Parsing

    private func parsing() throws -> [Verdict] {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("bench-ratings-\(getpid()).csv")
        defer { try? FileManager.default.removeItem(at: file) }
        let sets = try MadeUpRatings(
            users: scaled(20_000), items: scaled(20_000), rank: 1, ratings: scaled(3_000_000), noise: 0.1,
            popularity: 60
        ).sets(seed: 1)
        var text = "userId,movieId,rating,timestamp\n"
        for row in 0..<sets.train.rowCount {
            let rating = sets.train[row]
            let stars = min(max((2 * rating.value).rounded() / 2, 0.5), 5)
            text += "\(rating.user + 1),\(rating.item + 1),\(stars),\(1_000_000_000 + row % 99_991 * 4_001)\n"
        }
        try Data(text.utf8).write(to: file)
        let teams = [try Self.team(1), try Self.team(2)]
        let contest = try Contest(
            rounds: rounds, unit: "MB/s",
            teams.map { team in
                .init("\(team.count) worker\(team.count == 1 ? "" : "s")") {
                    let loaded = try RatingsReader(team: team).read(DataInput(file.path, format: .ratings))
                    guard loaded.dataset.rowCount == sets.train.rowCount else {
                        throw WrongResult("read \(loaded.dataset.rowCount) ratings, expected \(sets.train.rowCount)")
                    }
                    return Double(loaded.textBytes) / loaded.seconds / 1e6
                }
            })
        print(contest.rendered(reference: "1 worker"))
        return [
            Verdict(
                "parsing ratings on 1 worker", figure: contest.figures[0].quantile(0.5), reference: 300, unit: "MB/s",
                .atLeast(1))
        ]
    }

    // MARK: Speed

    /// Compares hogwild's layouts with private replicas that are never merged within an epoch.
    private func speed() throws -> [Verdict] {
        let sets = try MadeUpRatings(
            users: scaled(30_000), items: scaled(10_000), rank: 4, ratings: scaled(3_000_000), noise: 0.5,
            popularity: 60
        ).sets(seed: 2)
        let team = try Self.team(2)
        let problem = try RatingsProblem(factors: factors, l2: 0.05, train: sets.train)
        func contestant(_ name: String, _ settings: String) -> Contest.Contestant {
            .init(name) {
                var options = TrainingOptions(Algorithm(Hogwild.self, settings: settings))
                options.epochs = 3
                options.evaluationsPerEpoch = 0
                options.recordingCost = .never
                let record = try TrainingRun(problem: problem, workers: 2, team: team, options: options).run().record
                return record.samplesPerSecond / 1e6
            }
        }
        let contest = try Contest(
            rounds: rounds, unit: "M ratings/s",
            [
                contestant("private", "layout=per-core,merge=1000000000"), contestant("shared", "layout=shared"),
                contestant("per-core", "layout=per-core"), contestant("auto", "layout=auto"),
            ])
        print("\(factors) factors, 2 workers")
        print(contest.rendered(reference: "private"))
        return [("auto", 0.9), ("shared", 0.9)].map { name, least in
            Verdict(
                "\(name) relative to private replicas",
                figure: contest.figures.first { $0.name == name }!.quantile(0.5),
                reference: contest.figures[0].quantile(0.5), unit: "M ratings/s",
                ratio: contest.ratio(of: name, to: "private"), .atLeast(least))
        }
    }

    // MARK: Learning

    private func learning() throws -> [Verdict] {
        let made = try MadeUpRatings(
            users: scaled(2_000), items: scaled(1_000), rank: 8, ratings: scaled(200_000), noise: 0.5, popularity: 50
        )
        .sets(seed: 3)
        var verdicts = try learning("known factors", made.train, made.test, factors: 8, l2: 0.05)
        if let data {
            let all = try RatingsReader(team: Self.team(1)).read(DataInput(data, format: .ratings)).dataset
            let (train, test) = try all.split(holdingOutEvery: 5)
            verdicts += try learning(data, train, test, factors: factors, l2: l2)
        }
        return verdicts
    }

    private func learning(
        _ name: String, _ train: RatingsDataset, _ test: RatingsDataset, factors: Int, l2: Double
    ) throws -> [Verdict] {
        let problem = try RatingsProblem(factors: factors, l2: l2, train: train, test: test)
        func error(_ algorithm: Algorithm, workers: Int) throws -> Double {
            var options = TrainingOptions(algorithm)
            (options.epochs, options.stepSize) = (30, StepSize(nil, decay: 0.9))
            options.evaluationsPerEpoch = 0
            let record = try TrainingRun(problem: problem, workers: workers, options: options).run().record
            return record.points[record.keptPoint].rmse ?? .nan
        }
        let exact = AlternatingLeastSquares(problem.shape, on: train, sweeps: 20, seed: 1).rootMeanSquaredError(
            on: test)
        let alone = try error(Algorithm(StochasticGradientDescent.self), workers: 1)
        let eight = try error(Algorithm(Hogwild.self), workers: 8)
        let texts = [exact, alone, eight].map { Quantity.fixed($0, decimals: 4) }
        print("\(name), \(factors) factors, l2 \(l2), test RMSE:")
        print("\(texts[0]) by least squares, \(texts[1]) by sgd, \(texts[2]) by 8 workers of hogwild\n")
        return [
            Verdict(
                "\(name): test RMSE, difference between sgd and least squares, in thousandths",
                figure: 1_000 * abs(alone - exact), reference: 10,
                unit: "/1000", .atMost(1)),
            Verdict(
                "\(name): test RMSE, difference between 8 workers and one, in thousandths",
                figure: 1_000 * abs(eight - alone), reference: 5,
                unit: "/1000", .atMost(1)),
        ]
    }
}
