import Foundation
import Testing

/// By default, `relaxed train` continues a model without a curvature with a fraction of a new model's step size.
struct ContinuedStepSizeTests {
    private let workspace = try! Workspace()

    private func firstStep(_ line: String) throws -> Double {
        let outcome = try workspace.relaxed("train \(line) --workers 1 --epochs 2 --json -")
        #expect(outcome.code == 0, "\(line): \(outcome.errors)")
        let record: Record = try decode(outcome.output)
        return try #require(Double(record.settings.stepSize.prefix { $0 != "*" }))
    }

    /// Removes the curvature of sparse rows from the model `m`. Earlier versions did not save it.
    private func removeCurvature() throws {
        guard try workspace.bytes("m").starts(with: "solver_type".utf8) else { return }
        try workspace.write("m", workspace.text("m").replacing(/# curvature .*\n/, with: ""))
    }

    /// Continues the model `m` in place, and returns its step size as a share of a new model's.
    private func share(_ file: String, _ kind: DailyFile) throws -> Double {
        try removeCurvature()
        return try firstStep("\(file) \(kind.format) --model-in m --model-out m")
            / firstStep("\(file) \(kind.format) \(kind.model)")
    }

    @Test func `a blended model gets the mean step size of all its rows`() throws {
        func rows(_ count: Int, label: (Int) -> Int) -> String {
            (0..<count).map { "\(label($0)) \($0 % 2 + 1):1\n" }.joined()
        }
        try workspace.write("noisy", rows(1_800) { $0 * $0 / 7 % 2 })
        try workspace.write("easy", rows(200) { $0 % 2 })
        let first = try firstStep("noisy --model-out m")
        let alone = try firstStep("easy")
        let continued = try firstStep("easy --model-in m")
        #expect(alone >= 4 * first)
        #expect(abs(continued / (first * pow(alone / first, 0.1)) - 1) < 0.01)
    }

    @Test func `the options that repeat a continued run leave the scales to the model`() throws {
        let kind = DailyFile.scaled
        try workspace.write("rows", kind.rows(600, of: 2...13, seed: 1))
        _ = try firstStep("rows \(kind.format) \(kind.model) --model-out m")
        let output = try workspace.relaxed("train rows \(kind.format) --model-in m --workers 1 --epochs 1 --details")
            .output
        #expect(output.contains("--step-size") && !output.contains("--standardise"))
    }

    @Test(arguments: [DailyFile.linear, .zeroBased, .softmax])
    func `the step size follows the file's share of all rows`(kind: DailyFile) throws {
        for (seed, count) in [96, 96, 64, 24].enumerated() {
            try workspace.write("day\(seed)", kind.rows(count, of: 2...13, seed: UInt64(seed)))
        }
        _ = try firstStep("day0 \(kind.format) \(kind.model) --model-out m")
        // A file that the model has already seen adds no rows.
        for (file, expected) in [("day1", 1), ("day0", 0.25), ("day2", 2.0 * 64 / 256), ("day3", 2.0 * 24 / 280)] {
            #expect(abs(try share(file, kind) / expected - 1) < 0.05, "\(file)")
        }
    }

    @Test(arguments: [(DailyFile.network, 0.4), (.hashed, 0.4), (.ratings, 0.2)])
    func `models of tables and ratings keep their history, too`(kind: DailyFile, expected: Double) throws {
        try workspace.write("first", kind.rows(192, of: 2...13, seed: 1))
        try workspace.write("next", kind.rows(48, of: 2...13, seed: 2))
        _ = try firstStep("first \(kind.format) \(kind.model) --model-out m")
        try removeCurvature()
        let details = try workspace.relaxed("train next \(kind.format) --model-in m --workers 1 --details").output
        let share = details.firstMatch(of: /([0-9.]+)\s+times\s+(auto|that|a\s+pilot)/).flatMap { Double($0.1) }
        #expect(share == expected, "\(details)")
    }

    @Test func `new features get large steps, also in a model without a history`() throws {
        try workspace.write(
            "m",
            "solver_type L2R_LR\nnr_class 2\nlabel 1 0\nnr_feature 13\nbias 1\nw\n"
                + String(repeating: "0\n", count: 14))
        try workspace.write("known", DailyFile.linear.rows(100, of: 2...13, seed: 1))
        try workspace.write("new", DailyFile.linear.rows(48, of: 14...19, seed: 1))
        #expect(abs(try share("known", .linear) / (2.0 * 100 / 50_100) - 1) < 0.01)
        #expect(abs(try share("new", .linear) / 0.5 - 1) < 0.01)
    }

    @Test func `a given step size is not scaled`() throws {
        try workspace.write("first", DailyFile.linear.rows(96, of: 2...13, seed: 1))
        try workspace.write("next", DailyFile.linear.rows(24, of: 2...13, seed: 2))
        _ = try firstStep("first --model-out m")
        #expect(try firstStep("next --model-in m --step-size 0.3") == 0.3)
    }

    @Test func `a few rows still change a model of very many`() throws {
        try workspace.write("first", DailyFile.linear.rows(96, of: 2...13, seed: 1))
        try workspace.write("next", DailyFile.linear.rows(24, of: 2...13, seed: 2))
        _ = try firstStep("first --model-out m")
        try workspace.write("m", workspace.text("m").replacing("\"rows\":96", with: "\"rows\":9600000000000"))
        #expect(abs(try share("next", .linear) / 1e-4 - 1) < 0.01)
    }
}
