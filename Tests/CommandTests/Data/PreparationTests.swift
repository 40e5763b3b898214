import Datasets
import Foundation
import Objectives
import Platform
import Preparation
import TestSupport
import Testing
import Training

/// Dense or sparse is only storage, and a model keeps the preparation of its rows.
@Suite struct PreparationTests {
    private let workspace = try! Workspace()

    private func write(_ name: String, _ header: String? = nil, rows: Int, _ row: (Int) -> String) throws {
        try workspace.write(name, ([header].compactMap(\.self) + (0..<rows).map(row)).joined(separator: "\n") + "\n")
    }

    private func run(_ line: String) throws -> (output: String, notes: String) {
        let outcome = try workspace.relaxed(line)
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return (outcome.output, outcome.errors.split(whereSeparator: \.isWhitespace).joined(separator: " "))
    }

    /// Saves the model `m`, and checks that `predict` repeats the last evaluation.
    @discardableResult private func train(_ file: String, _ options: String, test: String? = nil) throws
        -> (last: Scores.Evaluation, notes: String)
    {
        let found = try run("train \(file) --test \(test ?? file) \(options) --workers 1 --model-out m --json -")
        let point = try #require(try decode(Record.self, found.output).points.last)
        let scored = try decode(Scores.self, run("predict m \(test ?? file) --json -").output).evaluation
        #expect(abs(try #require(point.loss) - scored.loss) < 1e-3 * max(0.01, scored.loss), "\(options)")
        #expect(abs((point.auc ?? 0) - (scored.auc ?? 0)) < 1e-3, "\(options)")
        return (scored, found.notes)
    }

    private func predictions(_ file: String, _ form: String = "labels") throws -> [Substring] {
        try run("predict m \(file) --write \(form) --out -").output.split(whereSeparator: \.isWhitespace)
    }

    // MARK: Both storages

    @Test(arguments: 0..<12) func `both storages reach the same predictions at the optimum`(seed: Int) throws {
        var random = SplitMix(seed: UInt64(seed))
        let scaling = ColumnScaling.allCases[seed % 4]
        let (isRegression, isJoined) = (seed % 3 == 0, seed % 3 == 1)
        // Gradient descent needs too many steps for unscaled columns in other units.
        let (unit, tail) = scaling == .unscaled ? (1, 0.5) : (pow(10, Double.random(in: -3...5, using: &random)), 6)
        let codes = Int.random(in: 2...4, using: &random)
        for file in ["a.csv", "b.csv"] {
            try write(file, "size,amount,shop,y", rows: 60) { row in
                let x = (0..<3).map { _ in Double.random(in: -1...1, using: &random) }
                let y: Double = x[0] + x[1] + 3 * x[2] + Double(row % codes) / 2
                let label = isRegression ? "\(y + 20)" : y < -0.5 ? "cat" : y < 1.5 ? "dog" : "eel"
                return "\(row % 11 == 3 ? "" : "\(unit * (x[0] + 0.3))"),\(exp(tail * x[1])),s\(row % codes),\(label)"
            }
        }
        let found = try [false, true].map { isSparse in

            let options =
                "--label y --standardise \(scaling.rawValue) --l2 0.1 --algorithm gd "
                + "--epochs 1000 --evaluations-per-epoch 0 \(isJoined ? "--positive eel" : "") \(isSparse ? "--sparse" : "")"
            _ = try train("a.csv", options, test: "b.csv")
            let all = try predictions("b.csv", isRegression ? "scores" : "probabilities").compactMap { Double($0) }
            return isJoined && !isSparse ? stride(from: 1, to: all.count, by: 2).map { all[$0] } : all
        }
        #expect(found[0].count == found[1].count && Set(found[0]).count > 50)
        #expect(try #require(zip(found[0], found[1]).map { abs($0 - $1) }.max()) < 2e-3)
    }

    @Test(arguments: ["yes no", "1 -1", "2 1"], ["sgd", "gd", "adam", "fedavg", "minibatch-sgd"])
    func `both storages take the same steps with two classes and a penalty`(labels: String, algorithm: String) throws {
        var random = SplitMix(seed: 3)
        let names = labels.split(separator: " ")
        try write("t.csv", "a,b,c,y", rows: 60) { _ in
            let x = (0..<4).map { _ in Double.random(in: -1...1, using: &random) }
            return "\(x[0]),\(x[1]),\(x[2]),\(names[x[0] - x[1] + x[3] > 0.2 ? 0 : 1])"
        }
        let options =
            "--label y --standardise none --algorithm \(algorithm) --l2 0.1 --step-size 0.02 --epochs 3"
            + (algorithm == "gd" ? "" : " --order sequential")
        let found = try ["", "--sparse"].map { storage in
            _ = try train("t.csv", "\(options) \(storage)")
            return try predictions("t.csv", "probabilities").compactMap { Double($0) }
        }
        try #require(found.map(\.count) == [120, 60])
        let ofPositiveClass = stride(from: 1, to: 120, by: 2).map { found[0][$0] }
        let largestChange = try #require(found[1].map { abs($0 - 0.5) }.max())
        #expect(try #require(zip(ofPositiveClass, found[1]).map { abs($0 - $1) }.max()) < 0.01 * largestChange)
    }

    @Test func `the shop that makes a table sparse does not bend a linear target`() throws {
        try write("t.csv", "amount,shop,y", rows: 1_100) {
            let amount = exp(Double($0 * 37 % 100) / 10)
            return "\(amount),s\($0 % 1_001),\(3 * amount)"
        }
        let plain = try train("t.csv", "--label y --algorithm sgd")
        #expect(try workspace.text("m").contains("# table ") && plain.last.r2 ?? 0 > 0.999)
        #expect(try train("t.csv", "--label y --algorithm sgd --standardise log").last.r2 ?? 1 < 0.9)
    }

    @Test(arguments: ["", "--sparse", "--hash 99", "--objective hinge"])
    func `one of three labels can be positive, and all others are negative`(options: String) throws {
        try write("t.csv", "sound,y", rows: 30) { ["mew,cat", "woof,dog", "none,eel"][$0 % 3] }
        try workspace.write("new.csv", "sound,y\nwoof,dog\nmew,lynx\n")
        let last = try train("t.csv", "--label y --positive dog --algorithm sgd \(options)", test: "new.csv").last
        #expect(last.accuracy == 1 && last.auc == 1)
        #expect(try run("predict m new.csv --out -").output == "dog\nnot dog\n")
        let converted = try run("data convert new.csv - --like m").output
        #expect(converted.split(separator: "\n").map(\.first) == ["1", "0"])
    }

    @Test(arguments: ["", "--sparse"]) func `a table with any two labels has an AUC`(options: String) throws {
        try workspace.write("t.csv", "x,y\n1,3\n2,7\n3,3\n4,7\n")
        #expect(try train("t.csv", "--label y --algorithm gd \(options)").last.auc == 0.75)
    }

    @Test(arguments: ["", "--sparse"]) func `codes and labels that look alike get a note`(options: String) throws {
        try workspace.write("t.csv", "city,y\nOslo,dog\noslo,DOG\nRome,cat\n")
        let notes = try train("t.csv", "--label y --algorithm sgd \(options)").notes
        #expect(notes.ranges(of: "count as different categories").count == 2)
    }

    @Test func `an array has the hinge loss, too`() throws {
        try workspace.write("a-images-idx3-ubyte", idx([4, 2], [0, 200, 90, 10, 0, 150, 100, 0]))
        try workspace.write("a-labels-idx1-ubyte", idx([4], [3, 7, 3, 7]))
        try train("a-images-idx3-ubyte", "--objective hinge --algorithm sgd")
        #expect(try predictions("a-images-idx3-ubyte") == ["3", "7", "3", "7"])
    }

    // MARK: Files of sparse rows

    @Test func `the labels of sparse rows choose the loss, and the model keeps the positive ones`() throws {
        try write("prices", rows: 60) { "\(Double($0) * 2.5 + 0.99) 1:\(Double($0) / 30 - 1)" }
        #expect(try train("prices", "--algorithm sgd").last.r2 ?? 0 > 0.99)
        try write("two", rows: 20) { "\($0 % 2 + 1) \($0 % 2 + 1):1" }
        try train("two", "--algorithm sgd")
        #expect(try predictions("two").prefix(2) == ["1", "2"])
        try write("three", rows: 30) { "\($0 % 3) \($0 % 3 + 1):1" }
        #expect(try train("three", "--algorithm sgd --positive 0,2").last.accuracy == 1)
    }

    @Test func `the mean of the targets does not change the fit`() throws {
        func r2(mean: Int, _ options: String = "") throws -> Double {
            try write("rows", rows: 100) { "\(Double(mean + $0 % 20) - 9.5) \($0 % 20 + 1):1" }
            return try #require(try train("rows", "--algorithm sgd --epochs 2 \(options)").last.r2)
        }
        let usual = try r2(mean: 0)
        #expect(try abs(r2(mean: 2_000) - usual) < 1e-4 && abs(r2(mean: -50) - usual) < 1e-4)
        #expect(try r2(mean: 2_000, "--standardise none") < 0)
    }

    /// The first feature decides the class, and some rows lack the second.
    private func writeUnits(classes: Int) throws {
        try write("units", rows: 120) {
            let (label, large) = ($0 % classes, $0 % 13 == 0 ? "" : " 2:\(50_000 + $0 * 7_919 % 9_000)")
            return "\(label) 1:\(0.01 + Double(label) / 500)\(large) \(3 + $0 % 5):1"
        }
    }

    @Test(arguments: [2, 3]) func `features in other units are scaled unless an option refers to them`(classes: Int)
        throws
    {
        try writeUnits(classes: classes)
        for options in ["--step-size 1e-10", "--l2 1e-6", "--standardise none"] {
            #expect(try train("units", options).last.accuracy ?? 1 < 0.7, "\(options)")
        }
        for options in ["--algorithm hogwild", "--step-size auto"] {
            #expect(try train("units", options).last.accuracy == 1, "\(options)")
        }
        #expect(try train("units", "--algorithm sgd --standardise by-kind").last.accuracy == 1)
        let plain = try train("units", "")
        #expect(plain.last.accuracy == 1 && plain.notes.contains("are standardised"))
        let more = try decode(Record.self, run("train units --model-in m --algorithm sgd --json -").output).points
        #expect(abs((more[0].loss ?? 1) - plain.last.loss) < 1e-5 && more.last?.accuracy == 1)
        try workspace.write("words", sampleRows(60))
        #expect(try !train("words", "").notes.contains("standardised"))
        try expectRefusal("train units --standardise log", in: workspace, ["--standardise log needs a table"])
    }

    @Test(.enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/liblinear-predict")), arguments: [2, 3])
    func `LIBLINEAR reads a model of standardised features`(classes: Int) throws {
        try writeUnits(classes: classes)
        try train("units", "--algorithm sgd --standardise by-kind")
        #expect(try workspace.shell("liblinear-predict units m out").output.contains("(120/120)"))
    }

    @Test func `a damaged preparation is refused or usable`() throws {
        try writeUnits(classes: 3)
        try train("units", "--algorithm sgd --standardise all --positive 2")
        let (model, path) = (Array(try workspace.bytes("m")), workspace.folder.path)
        let start = try #require(model.firstIndex(of: UInt8(ascii: "#")))
        let (plan, team) = (DataPlan(path: path + "/units"), try WorkerTeam(placement: .unpinned(workers: 1)))
        var (random, accepted) = (SplitMix(seed: 8), 0)
        for _ in 0..<400 {
            try workspace.write("other", model[..<start] + damaged(Array(model[start...]), &random))
            do {
                let saved = try StartingModel(path + "/other")
                try saved.check(plan.open())
                #expect(try saved.parameters(for: plan.read(plan.open(), like: saved, team: team), seed: 1).count == 8)
                accepted += 1
            } catch is InputError {}
        }
        #expect((20..<380).contains(accepted))
    }

    // MARK: Tables

    @Test(arguments: [["True", "False", "TRUE", "false"], ["a b", "c d", "a\u{A0}b", "c\u{202F}d"]])
    func `all spellings of a code have one hash, except in models that hash bytes`(words: [String]) throws {
        try write("a.csv", "code,y", rows: 20) { "\(words[$0 % 2]),\($0 % 2)" }
        try write("b.csv", "code,y", rows: 20) { "\(words[2 + $0 % 2]),\($0 % 2)" }
        #expect(try train("a.csv", "--label y --hash 999 --algorithm sgd", test: "b.csv").last.accuracy == 1)
        #expect(try predictions("a.csv", "scores") == predictions("b.csv", "scores"))
        try workspace.write("m", workspace.text("m").replacing("\"joinsSpellings\":true,", with: ""))
        #expect(try predictions("a.csv", "scores") != predictions("b.csv", "scores"))
    }

    @Test(arguments: ["", "--sparse"], [true, false])
    func `new rows get the order of day and month`(options: String, isDayFirst: Bool) throws {
        try write("t.csv", "\" day\",\"y \"", rows: 24) {
            (isDayFirst ? "\($0 + 1)/\($0 / 2 + 1)" : "\($0 / 2 + 1)/\($0 + 1)") + "/2024,\($0).5"
        }
        try workspace.write("new.csv", "day,y\n2/9/2024,1\n")
        try workspace.write("iso.csv", "day\n2024\(isDayFirst ? "0902" : "0209")T000000\n")
        try train("t.csv", "--label y --algorithm sgd \(options)", test: "new.csv")
        #expect(try predictions("new.csv") == predictions("iso.csv"))
        try workspace.write("bad.csv", "day\n29-Feb-24\n2024-03-01\n03-Okt-24\n")
        try expectRefusal("predict m bad.csv", in: workspace, ["bad.csv:4", "03-Okt-24", "expected a date"])
    }

    @Test(arguments: [
        ("a,b,price", "--label price"), ("a,target,b", "--label target"), ("a,b,net price", "--label 3"),
        ("user,item,stars", "--factors 16"), (nil, "--factors 16"),
    ]) func `a table without labels is refused with a command that works`(header: String?, advice: String) throws {
        try write("t.csv", header, rows: 40) { "\($0 % 7 + 1),\($0 % 9 + 100),\($0 % 5 + 1)" }
        let condition = advice.hasPrefix("--label") ? "if you want to predict the column" : "for users' ratings"
        let columns = (header ?? "1,2,3").replacing(",", with: ", ")
        try expectRefusal("train t.csv", in: workspace, [columns, condition, "try: relaxed train t.csv \(advice)"])
        _ = try run("train t.csv \(advice) --workers 1 --epochs 1")
    }

    @Test(arguments: [false, true]) func `a program gets the notes, and the saved preparation`(isSparse: Bool) throws {
        try write("t.csv", "x,shop,y", rows: 20) { "\($0 * $0),s\($0 % 3),\($0 % 4 == 1 ? "" : "\(900 + $0).5")" }
        let (path, team) = (workspace.folder.path, try WorkerTeam(placement: .unpinned(workers: 2)))
        var plan = DataPlan(path: path + "/t.csv")
        (plan.label, plan.isSparse) = ("y", isSparse)
        let data = try PreparedData(plan, team: team)
        #expect(data.notes.contains { $0.contains("5 rows have no label") } && data.problem.rowCount == 15)
        try data.write(data.problem.initialParameters(seed: 1), to: path + "/m")
        let saved = try #require(DataPreparation(of: try SavedModel(contentsOf: path + "/m")))
        let again = try saved.rows(of: DataPlan(path: plan.path), team: team).rows
        #expect(
            again.dense?.checksum == data.train.dense?.checksum && again.sparse?.checksum == data.train.sparse?.checksum
        )
    }
}
