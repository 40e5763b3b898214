import Datasets
import Foundation
import Objectives
import Testing

/// A model that is trained further on another file keeps everything that it had learned.
struct NextFileTests {
    private let workspace = try! Workspace()

    /// Trains with one worker, and returns the notes as one line.
    @discardableResult private func train(_ line: String) throws -> String {
        let outcome = try workspace.relaxed("train \(line) --workers 1")
        #expect(outcome.code == 0, "\(line): \(outcome.errors)")
        return outcome.errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func scores(_ model: String, _ file: String, _ kind: DailyFile) throws -> [Double] {
        let written = kind == .ratings ? "" : "--write scores"
        let outcome = try workspace.relaxed("predict \(model) \(file) \(kind.format) \(written) --quiet --out -")
        #expect(outcome.code == 0, "\(outcome.errors)")
        return outcome.output.split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
    }

    private func expectEqual(_ a: [Double], _ b: [Double], at location: SourceLocation = #_sourceLocation) {
        #expect(!a.isEmpty && a.count == b.count, sourceLocation: location)
        let largest = zip(a, b).map { abs($0 - $1) / max(1, abs($0)) }.max() ?? 0
        #expect(largest < 1e-3, sourceLocation: location)
    }

    /// Saves the model `old`, which has learned the numbers 2 to 13 from the file `first`.
    private func trainOldModel(_ kind: DailyFile) throws {
        try workspace.write("first", kind.rows(96, of: 2...13, seed: 1))
        try train("first \(kind.format) \(kind.model) --algorithm hogwild --epochs 3 --step-size auto --model-out old")
    }

    // MARK: What stays

    @Test(arguments: DailyFile.allCases)
    func `with a negligible step size, any file leaves the predictions as they were`(kind: DailyFile) throws {
        try trainOldModel(kind)
        let before = try scores("old", "first", kind)
        #expect(Set(before).count > 5)
        // The three files have fewer ids than the first, more ids, and only new ids. Each run continues the model of
        // the run before.
        for (seed, numbers) in [3...6, 9...20, 25...30].enumerated() {
            try workspace.write("next", kind.rows(24 + 7 * seed, of: numbers, seed: UInt64(seed)))
            let holdOut = ["", "--hold-out 5", "--hold-out 20%"][seed]
            try train(
                "next \(kind.format) \(holdOut) --algorithm hogwild --epochs 1 --step-size 1e-6 --seed \(seed + 1) "
                    + "--model-in old --model-out old")
            expectEqual(before, try scores("old", "first", kind))
        }
    }

    @Test(arguments: [DailyFile.linear, .zeroBased, .softmax])
    func `a model grows by new features, and still knows the absent ones`(kind: DailyFile) throws {
        func weights(_ model: String) throws -> [Substring] {
            let lines = try workspace.text(model).split(separator: "\n").drop { $0 != "w" }.dropFirst()
            return lines.filter { !$0.hasPrefix("#") }.dropLast()
        }
        try trainOldModel(kind)
        try workspace.write("higher", kind.rows(60, of: 14...19, seed: 2))
        try workspace.write("lower", kind.rows(60, of: 2...7, seed: 3))
        try train("higher --model-in old --model-out new")
        #expect(try weights("new").count == weights("old").count + 6)
        try train("lower --model-in new --model-out last")
        #expect(try weights("last").count == weights("new").count && weights("last") != weights("new"))
        for file in ["first", "higher"] {
            let learned: Scores = try decode(workspace.relaxed("predict last \(file) --json -").output)
            #expect(learned.evaluation.accuracy == 1, "\(file)")
        }
    }

    @Test(.enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/liblinear-predict")))
    func `LIBLINEAR reads a model that has grown`() throws {
        try trainOldModel(.linear)
        try workspace.write("higher", DailyFile.linear.rows(60, of: 14...19, seed: 2))
        try train("higher --model-in old --model-out new --optimizer adagrad")
        #expect(try workspace.shell("liblinear-predict higher new out").output.contains("(60/60)"))
    }

    @Test func `old users and items stay, and new ones are added`() throws {
        try trainOldModel(.ratings)
        // The users 2 to 9 and the items 0 and 1 are absent.
        try workspace.write("next", DailyFile.ratings.rows(240, of: 10...17, seed: 2))
        try workspace.write("absent", "user,item,rating\nu2,i0,4\nu3,i1,2\nu2,never,4\nnobody,i0,3\n")
        try workspace.write("added", "user,item,rating\nu16,i8,4\nu17,i8,2\n")
        try train("next --format ratings --model-in old --model-out new")
        expectEqual(try scores("old", "absent", .ratings), try scores("new", "absent", .ratings))
        let added = try scores("new", "added", .ratings)
        #expect(added.count == 2 && added[0] > added[1] + 1)
    }

    @Test func `held-out and test ratings of old users are known`() throws {
        try trainOldModel(.ratings)
        // Every second rating is held out, so user 2 has none for training. `101.0` is another spelling of `101`.
        try workspace.write("next", "user,item,rating\nu3,i1,2\nu2,i1,4\n101,i2,2\nu2,i2,4\n")
        try workspace.write("later", "user,item,rating\n101.0,i1,2\nu3,i2,2\n")
        let options = "--format ratings --algorithm hogwild --epochs 1 --workers 1"
        for test in ["--hold-out 2", "--test first"] {
            let outcome = try workspace.relaxed("train next \(options) \(test) --model-in old --model-out new")
            #expect(outcome.code == 0 && !(outcome.output + outcome.errors).contains("unknown"), "\(outcome.output)")
        }
        try train("later --format ratings --epochs 1 --model-in new --model-out last")
        let users = try ["new", "last"].map { name -> Int? in
            guard case .ratings(let model) = try SavedModel(contentsOf: workspace.folder.path + "/" + name) else {
                return nil
            }
            return model.users.count
        }
        #expect(users == [13, 13])
    }

    // MARK: What is left out or refused

    @Test(arguments: [DailyFile.dense, .sparseTable, .hashed])
    func `a note names new columns, unless they are ignored`(kind: DailyFile) throws {
        try trainOldModel(kind)
        let rows = kind.rows(24, of: 2...13, seed: 2).replacing("\n", with: ",5\n")
        try workspace.write("next", rows.replacing("code,5", with: "code,extra"))
        let line = "next \(kind.format) --algorithm hogwild --epochs 1 --model-in old"
        #expect(try train(line).contains("columns that the model does not have are left out: \"extra\""))
        #expect(try !train("\(line) --ignore extra").contains("extra"))
    }

    @Test(arguments: [DailyFile.linear, .softmax, .networkOnFeatures, .dense, .network, .sparseTable, .hashed])
    func `a new class is refused`(kind: DailyFile) throws {
        try trainOldModel(kind)
        let stranger = kind.format.contains("csv") ? "7,0.1,code2\n" : "7 1:1\n"
        try workspace.write("next", kind.rows(24, of: 2...13, seed: 2) + stranger)
        try expectRefusal("train next \(kind.format) --model-in old --model-out new", in: workspace, ["next", "7"])
    }

    @Test func `a file without a feature that was never near 0 is refused`() throws {
        try trainOldModel(.scaled)
        let rows = DailyFile.scaled.rows(24, of: 2...13, seed: 2)
        try workspace.write("next", rows.replacing(/\ 1:\d+/, with: ""))
        try expectRefusal("train next --model-in old", in: workspace, ["no row with feature 1"])
    }

    @Test func `features from 1 are refused by a model that counts from 0`() throws {
        try trainOldModel(.zeroBased)
        try workspace.write("shifted", DailyFile.linear.rows(24, of: 3...14, seed: 2))
        try workspace.write("unclear", DailyFile.linear.rows(24, of: 3...9, seed: 2))
        let options = "--algorithm hogwild --epochs 1 --model-in old"
        try expectRefusal("train shifted \(options)", in: workspace, ["found no feature 0, but a feature 14"])
        try train("shifted \(options) --zero-based")
        #expect(try train("unclear \(options)").contains("features are taken to count from 0"))
    }
}
