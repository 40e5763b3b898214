import Foundation
import Testing

/// `relaxed train`, `predict` and `data info` with ratings.
struct RatingsTrainingDataTests {
    private struct Predicted: Decodable {
        struct Evaluation: Decodable { let rmse: Double }
        struct Unknown: Decodable { let users, items, ratings: Int }
        let rows: Int
        let evaluation: Evaluation?
        let unknown: Unknown
    }

    private struct Run: Decodable {
        struct Point: Decodable { let rmse: Double, loss: Double }
        let points: [Point]
    }

    private struct Info: Decodable {
        let ratings, users, items: Int
        let mean, standardDeviation: Double
    }

    private let workspace = try! Workspace()

    /// Writes the ratings of 12 users. Users with an even number like items with an even number, and the others like
    /// odd ones.
    private func writeRatings() throws {
        let rows = (0..<12).flatMap { user in
            (0..<10).filter { ($0 + user) % 5 != 0 }.map { item in
                "u\(user)::i\(item)::\(user % 2 == item % 2 ? 5 : 1)::0\n"
            }
        }
        try workspace.write("ratings.dat", rows.joined())
    }

    @Test func `a model of ratings is trained, saved, and predicts pairs and the best items`() throws {
        try writeRatings()
        try workspace.write("test.csv", "user,item,rating\nu0,i0,5\nu1,i4,1\nsomebody,i3,4\nu2,new,2\n")
        let trained = try workspace.relaxed(
            "train ratings.dat --test test.csv --factors 2 --l2 0.01 --algorithm serial-reference --batch-size 8 --workers 1 --epochs 40 --model-out model --json run"
        )
        #expect(trained.code == 0 && trained.errors.hasPrefix("note: user, item and rating are the columns 1, 2, 3\n"))
        #expect(trained.output.contains("test RMSE") && trained.output.contains("96 ratings by 12 users of 10 items"))
        #expect(trained.output.contains("2 of them with unknown users (1) or items (1)"))
        let run: Run = try decode(workspace.text("run"))
        let last = try #require(run.points.last)
        #expect(abs(last.rmse * last.rmse / 2 - last.loss) < 1e-9)

        let predicted = try workspace.relaxed("predict model test.csv --out values --json -")
        #expect(predicted.code == 0)
        let figures: Predicted = try decode(predicted.output)
        #expect(
            figures.rows == 4 && figures.unknown.users == 1 && figures.unknown.items == 1
                && figures.unknown.ratings == 2)
        #expect(abs((figures.evaluation?.rmse ?? 0) - last.rmse) < 1e-5)
        let values = try workspace.text("values").split(separator: "\n").compactMap { Double($0) }
        #expect(values.count == 4 && abs(values[0] - 5) < 0.5 && abs(values[1] - 1) < 0.5)

        // There are two items that u0 has not rated. The even-numbered item should rank higher.
        let best = try workspace.relaxed("predict model ratings.dat --top 1 --user u0 --out -")
        #expect(best.output.hasPrefix("u0\ti0\t"))
        let all = try workspace.relaxed("predict model ratings.dat --top 2 --out lists")
        #expect(try all.code == 0 && workspace.text("lists").split(separator: "\n").count == 24)

        let on = try workspace.relaxed(
            "train ratings.dat --test test.csv --model-in model --algorithm serial-reference --workers 1 --epochs 1 --step-size 1e-6 --json -"
        )
        let start: Run = try decode(on.output)
        #expect(abs((start.points.first?.rmse ?? 0) - last.rmse) < 1e-5)
    }

    @Test func `data info counts users, items and ratings`() throws {
        try writeRatings()
        let outcome = try workspace.relaxed("data info ratings.dat --json info")
        #expect(outcome.code == 0 && outcome.output.contains("mean rating"))
        let info: Info = try decode(workspace.text("info"))
        #expect(info.ratings == 96 && info.users == 12 && info.items == 10 && abs(info.mean - 3) < 0.5)
        // All ratings are 1 or 5, so their mean says how many are 5.
        let variance = (info.mean - 1) * (5 - info.mean)
        #expect(abs(info.standardDeviation - variance.squareRoot()) < 1e-6)
    }

    @Test(arguments: [
        ("train ratings.dat --factors 2 --format csv", "--format: found csv, expected ratings"),
        ("train ratings.dat --factors 0 --algorithm serial-reference", "--factors: found 0"),
        ("train ratings.dat --hidden 3", "--hidden is for libsvm, csv, idx, npy, npz; ratings.dat is ratings"),
        ("train ratings.dat --algorithm serial-reference --objective logistic", "--objective: found logistic"),
        ("train ratings.dat --columns 1,2,9", "--columns: found \"9\""),
        ("data info ratings.dat --positive 3", "--positive is for libsvm, csv, idx, npy, npz; ratings.dat is ratings"),
    ]) func `what does not go with ratings is refused`(line: String, message: String) throws {
        try writeRatings()
        let outcome = try workspace.relaxed(line)
        #expect(outcome.code == 2 && outcome.errorLines.count == 1 && outcome.errors.contains(message))
    }

    /// Trains on ratings of 2 and 4 stars times `scale`. Returns the output and the saved model's predictions in stars.
    private func stars(scale: Double, _ options: String) throws -> (output: String, predictions: [Double]) {
        let rows = (0..<120).map { row in
            let (user, item) = (row / 10, row % 10)
            let isLiked = (user % 2 == item % 2) != (user == 0 && item % 2 == 1 || user == 1 && item % 2 == 1)
            return "u\(user),i\(item),\(scale * (isLiked ? 4 : 2))\n"
        }
        try workspace.write("scaled.csv", "user,item,rating\n" + rows.joined())
        let trained = try workspace.relaxed("train scaled.csv --factors 2 --workers 1 --model-out model \(options)")
        #expect(trained.code == 0, "\(trained.errors)")
        #expect(try workspace.relaxed("predict model scaled.csv --out scores").code == 0)
        let scores = try workspace.text("scores").split(separator: "\n").compactMap { Double($0) }
        try #require(scores.count == rows.count)
        return (trained.output, scores.map { $0 / scale })
    }

    @Test(arguments: [0.25, 32, 1.0 / 128], ["sgd", "asgd", "minibatch-sgd --batch-size 8"])
    func `ratings on another scale give the model of the stars`(scale: Double, algorithm: String) throws {
        let options = "--algorithm \(algorithm) --epochs 8"
        let (usual, scaled) = try (stars(scale: 1, options), stars(scale: scale, options))
        #expect(!usual.output.contains("that of stars") && scaled.output.contains("times that of stars"))
        #expect(zip(usual.predictions, scaled.predictions).allSatisfy { abs($0 - $1) < 1e-3 })

        let continued = try stars(
            scale: scale, "--algorithm sgd --epochs 1 --step-size \(1e-5 / scale) --model-in model")
        #expect(zip(continued.predictions, scaled.predictions).allSatisfy { abs($0 - $1) < 1e-3 })
    }

    @Test func `a given penalty is not scaled`() throws {
        let output = try stars(scale: 32, "--algorithm sgd --epochs 1 --l2 0.1").output
        #expect(output.contains("l2 0.1\n") && !output.contains("that of stars"))
    }
}
