import Foundation
import TestSupport
import Testing

/// Opens the files in `Tests/Shared/Released`, which released versions wrote.
struct ReleasedFilesTests {
    private static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../../Shared/Released").standardizedFileURL

    /// A workspace with copies of these files, without their folders.
    private func workspace(with files: String...) throws -> Workspace {
        let workspace = try Workspace()
        for file in files.map(Self.folder.appendingPathComponent) {
            try workspace.write(file.lastPathComponent, Data(contentsOf: file))
        }
        return workspace
    }

    private func name(of path: String) -> String { URL(fileURLWithPath: path).lastPathComponent }

    private func numbers(in text: String) -> [Double] {
        text.split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
    }

    private func lastFloats(_ count: Int, of bytes: Data) -> [Double] {
        Array(bytes.suffix(4 * count)).withUnsafeBytes { raw in
            (0..<count).map { Double(raw.loadUnaligned(fromByteOffset: 4 * $0, as: Float.self)) }
        }
    }

    private func areNear(_ found: some Collection<Double>, _ expected: [Double]) -> Bool {
        !expected.isEmpty && found.count == expected.count
            && zip(found, expected).allSatisfy { abs($0 - $1) <= 2e-4 * max(0.01, abs($1)) }
    }

    @Test(arguments: [
        ("e1408b81/two-classes.safetensors", "log.csv"),
        ("26e4e35/logistic.model", "binary.libsvm"), ("26e4e35/softmax.model", "classes.libsvm"),
        ("26e4e35/network.safetensors", "table.csv"), ("26e4e35/ratings.model", "ratings.csv"),
        ("603bdbc4/logistic.model", "binary.libsvm"), ("603bdbc4/softmax.model", "classes.libsvm"),
        ("603bdbc4/houses.safetensors", "houses.csv"), ("603bdbc4/ratings.model", "ratings.csv"),
        ("0de659d4/table.model", "log.csv"), ("0de659d4/hashed.model", "log.csv"),
        ("0de659d4/fields.model", "fields.ffm"), ("41dffe74/scaled.model", "units.libsvm"),
        ("41dffe74/logarithms.safetensors", "sales.csv"), ("41dffe74/table.model", "sales.csv"),
        ("b661f5ea/logistic.model", "binary.libsvm"), ("b661f5ea/softmax.model", "classes.libsvm"),
        ("b661f5ea/table.model", "log.csv"), ("b661f5ea/sales.safetensors", "sales.csv"),
        ("b661f5ea/ratings.model", "ratings.csv"), ("f5ca972f/missing.safetensors", "table.csv"),
        ("f92fd0c8/curvature.safetensors", "table.csv"), ("f92fd0c8/network.safetensors", "classes.libsvm"),
        ("1caac2f8/network.safetensors", "classes.libsvm"), ("1caac2f8/units.safetensors", "units.libsvm"),
        ("1c12329a/adagrad.model", "binary.libsvm"), ("1c12329a/server-adagrad.model", "binary.libsvm"),
        ("1c12329a/sparse-network.safetensors", "binary.libsvm"), ("e1408b81/adam.model", "binary.libsvm"),
        ("e1408b81/encoding.safetensors", "towns.csv"),
    ])
    func `an old model gives the scores that it gave then`(model: String, rows: String) throws {
        let workspace = try workspace(with: model, model + ".scores", "data/" + rows)
        let form = rows == "ratings.csv" ? "" : " --write scores"
        let outcome = try workspace.relaxed("predict \(name(of: model)) \(rows) --out scores" + form)
        try #require(outcome.code == 0, "\(outcome.errors)")
        let expected = numbers(in: try workspace.text(name(of: model) + ".scores"))
        #expect(areNear(numbers(in: try workspace.text("scores")).prefix(12), expected))
    }

    /// The model has had one epoch of Adam, and has a score for each of two classes.
    @Test(
        arguments: [
            ("two-classes", "log.csv", "--label clicked --objective softmax"),
            ("sparse-adam", "binary.libsvm", "--sparse --hidden 3"),
        ], ["", "--objective logistic"])
    func `an old model continues with its loss and its optimizer`(
        old: (name: String, rows: String, options: String), objective: String
    ) throws {
        let workspace = try workspace(with: "e1408b81/\(old.name).safetensors", "data/" + old.rows)
        let job =
            "train \(old.rows) --algorithm gradient-aggregation --workers 1 --batch-size 4 --order sequential "
            + "--step-size 0.02 --model-out m"
        let runs = [
            "\(old.options) --optimizer adam --epochs 2", "--model-in \(old.name).safetensors \(objective) --epochs 1",
        ]
        let scores = try runs.map { options in
            _ = try workspace.runs("\(job) \(options)")
            return numbers(in: try workspace.relaxed("predict m \(old.rows) --write scores --out -").output)
        }
        #expect(areNear(scores[1], scores[0]))
    }

    @Test func `an old recorded order replays to the model of its run`() throws {
        let workspace = try workspace(with: "26e4e35/asgd.order", "26e4e35/asgd.model", "data/binary.libsvm")
        let outcome = try workspace.relaxed(
            "train binary.libsvm --algorithm asgd --workers 2 --epochs 2 --step-size 0.05 --replay asgd.order "
                + "--model-out again")
        try #require(outcome.code == 0, "\(outcome.errors)")
        for model in ["asgd.model", "again"] {
            _ = try workspace.relaxed("predict \(model) binary.libsvm --write scores --out \(model).scores")
        }
        #expect(try workspace.text("again.scores") == workspace.text("asgd.model.scores"))
    }

    @Test(arguments: ["92f56a33/tensor", "1caac2f8/mxfp4", "1caac2f8/mxfp8", "1caac2f8/nf4", "1caac2f8/int8"])
    func `an old encoded tensor decodes as it did then`(tensor: String) throws {
        let workspace = try workspace(with: tensor + ".rlx", tensor + ".values")
        #expect(try workspace.relaxed("codecs --decode-file \(name(of: tensor)).rlx --out back.npy").code == 0)
        let expected = numbers(in: try workspace.text(name(of: tensor) + ".values"))
        #expect(areNear(lastFloats(96, of: try workspace.bytes("back.npy")), expected))
    }

    @Test func `old encoded shards decode to their tensors`() throws {
        let workspace = try workspace(with: "b9bcdfdb/shards.rlx")
        #expect(try workspace.relaxed("codecs --decode-file shards.rlx --out model.safetensors.index.json").code == 0)
        for shard in 0..<2 {
            let bytes = try workspace.bytes("model-0000\(shard + 1)-of-00002.safetensors")
            #expect(lastFloats(32, of: bytes) == (0..<32).map { Double($0) / 4 - Double(shard) })
        }
    }

    @Test func `an old model still knows the rows that it was trained on`() throws {
        let workspace = try workspace(with: "b661f5ea/logistic.model", "data/binary.libsvm")
        #expect(try workspace.shell("head -n 100 binary.libsvm > next").code == 0)
        let outcome = try workspace.relaxed("train next --model-in logistic.model --workers 1 --model-out m")
        #expect(try outcome.code == 0 && workspace.text("m").contains("\"rows\":400"), "\(outcome.errors)")
    }
}
