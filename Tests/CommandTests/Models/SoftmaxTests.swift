import Foundation
import Testing

/// Tests sparse rows with more than two classes, from reading them to their scores.
struct SoftmaxTests {
    private static let libLinear = "/usr/bin/liblinear-predict"

    /// Rows with up to 4 of 12 features. Each feature belongs to one of the labels 3, 5 and 8, and most features of a
    /// row belong to its label.
    private static func rows(_ count: Int) -> String {
        (0..<count).map { i in
            let kind = i * 7 % 3
            let features = Set([kind, kind + 3, kind + 6 + 3 * (i % 2), i * 11 % 12]).sorted()
            return "\([3, 5, 8][kind]) " + features.map { "\($0 + 1):1" }.joined(separator: " ") + "\n"
        }.joined()
    }

    @Test func `classes are learned, saved, gone on from and predicted`() throws {
        let workspace = try Workspace()
        try workspace.write("train", Self.rows(300))
        try workspace.write("test", Self.rows(60))
        let training = try workspace.relaxed(
            "train train --test test --algorithm hogwild --workers 2 --epochs 20 --step-size 0.3 --model-out model --json -"
        )
        #expect(training.code == 0)
        #expect(training.errorLines.filter { !$0.hasPrefix("note: 2 workers on 1 CPU") } == [])
        let record: Record = try decode(training.output)
        #expect(record.points.last?.accuracy == 1)
        let prediction = try workspace.relaxed("predict model test --out labels --json -")
        #expect(prediction.code == 0)
        #expect(try decode(Scores.self, prediction.output).evaluation.accuracy == 1)
        let labels = try workspace.text("test").split(separator: "\n").map { String($0.prefix { $0 != " " }) }
        #expect(try workspace.text("labels").split(separator: "\n").map(String.init) == labels)

        let probabilities = try workspace.relaxed("predict model test --write probabilities --out -").output
        let first = probabilities.prefix { $0 != "\n" }.split(separator: " ").compactMap { Double($0) }
        #expect(first.count == 3 && abs(first.reduce(0, +) - 1) < 1e-6 && first[0] > 0.5)

        let more = try workspace.relaxed(
            "train train --test test --algorithm sgd --epochs 1 --step-size 0.3 --model-in model --json -")
        #expect(more.code == 0)
        #expect(abs((try decode(Record.self, more.output).points[0].loss ?? 0) - record.points.last!.loss!) < 1e-6)
        if FileManager.default.isExecutableFile(atPath: Self.libLinear) {
            let peer = try workspace.run(URL(fileURLWithPath: Self.libLinear), ["test", "model", "peer"], input: nil)
            #expect(peer.code == 0)
            #expect(try workspace.text("peer") == workspace.text("labels"))
        }
    }

    @Test func `what does not suit classes is refused in one line`() throws {
        let workspace = try Workspace()
        try workspace.write("train", Self.rows(60))
        try workspace.write("two", "3 1:1\n5 2:1\n3 1:1\n5 2:1\n")
        try workspace.write("other", "3 1:1\n9 2:1\n")
        try workspace.write("one", "3 1:1\n3 2:1\n")
        let quick = "--algorithm sgd --epochs 1 --quiet"
        #expect(try workspace.relaxed("train train \(quick) --model-out model").code == 0)
        for (line, found) in [
            ("train train --objective softmax --positive 3 \(quick)", "--positive"),
            ("train train --test other \(quick)", "other: found label 9"),
            ("train one --objective softmax \(quick)", "one:"), ("train other --model-in model \(quick)", "other:"),
            ("train train --model-in model --objective hinge \(quick)", "a model with softmax loss"),
            ("predict model other", "other: found label 9"), ("predict model two --positive 3", "--positive"),
            ("train train --objective logistic \(quick)", "--positive chooses the positive labels"),
        ] {
            let refused = try workspace.relaxed(line)
            #expect(refused.code == 2 && refused.errorLines.count == 1, "\(line): \(refused.errors)")
            #expect(refused.errors.contains(found), "\(line): \(refused.errors)")
        }
        // With two classes, the objective is a softmax only if `--objective` asks for it.
        try workspace.write("signs", "-1 1:1\n+1 2:1\n-1 1:1\n+1 2:1\n")
        for (option, objective) in [("", "logistic"), (" --objective softmax", "softmax")] {
            let outcome = try workspace.relaxed("train signs --algorithm sgd --epochs 1 --details\(option)")
            #expect(outcome.code == 0 && outcome.output.contains("sgd, \(objective)"))
        }
    }
}
