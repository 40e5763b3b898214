import Foundation
import Testing

/// Copies of data stay as private as their sources, and a closed pipe costs no other output.
@Suite struct OutputSafetyTests {
    private let workspace = try! Workspace()

    init() throws { try workspace.write("data", sampleRows(100)) }

    /// The permissions of `file` after `line` has run, in octal.
    private func mode(of file: String, after line: String) throws -> String {
        let outcome = try workspace.shell("umask 022; (\(line)) >/dev/null && stat -c %a \(file)")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return String(outcome.output.dropLast())
    }

    @Test(
        arguments: [
            ("data info data --cache", "data.csr"), ("data info data --cache-file copy", "copy"),
            ("data convert data copy", "copy"), ("data convert - copy < data", "copy"),
        ], [("600", "600"), ("640", "640"), ("400", "600"), ("666", "644")])
    func `a copy is no more readable than its source`(
        job: (line: String, copy: String), modes: (source: String, copy: String)
    ) throws {
        #expect(try mode(of: job.copy, after: "chmod \(modes.source) data; relaxed \(job.line)") == modes.copy)
    }

    @Test(arguments: [("data info data --cache", "data.csr"), ("data convert data copy", "copy")])
    func `a copy follows a source that has become private`(line: String, copy: String) throws {
        #expect(try mode(of: copy, after: "chmod 644 data; relaxed \(line)") == "644")
        #expect(try mode(of: copy, after: "chmod 600 data; relaxed \(line)") == "600")
    }

    @Test func `encoded and decoded tensors are as private as their model`() throws {
        let encode =
            "relaxed train data --hidden 4 --algorithm hogwild --workers 1 --step-size 0.1 --epochs 1 --model-out m && chmod 600 m && "
            + "relaxed codecs bf16 --encode-file m --out encoded"
        #expect(try mode(of: "encoded", after: encode) == "600")
        #expect(
            try mode(of: "copy.safetensors", after: "relaxed codecs --decode-file encoded --out copy.safetensors")
                == "600")
    }

    @Test(arguments: [
        "train data --algorithm sgd --step-size 0.1 --epochs 1 --json - --csv saved",
        "train data --algorithm sgd --step-size 0.1 --epochs 1 --model-out - --json saved",
        "staleness data --algorithm asgd --workers 1,2 --step-size 0.1 --epochs 1 --repeats 0 --json - --csv saved",
        "bench collectives --clock virtual --workers 2 -b 8 -e 8 --json - --csv saved",
        "simulate --pattern ring-allreduce --workers 4 --megabytes 1 --svg - --json saved",
        "topology ring --workers 4 --json - --svg saved",
        "predict model data --out - --json saved",
        "data convert table.csv saved --label class 2>&1",
    ]) func `a closed pipe costs no other output`(line: String) throws {
        try workspace.write("table.csv", tableRows(20))
        _ = try workspace.relaxed("train data --algorithm sgd --step-size 0.1 --epochs 1 --model-out model")
        // The loop ends only when the reader has gone.
        let outcome = try workspace.shell(
            "( (while echo; do :; done) 2>/dev/null; relaxed \(line); echo $? > code) | true")
        #expect(try workspace.text("code") == "141\n" && !outcome.errors.contains("error"), "\(outcome.errors)")
        #expect(try !workspace.text("saved").isEmpty)
    }

    @Test func `a generator ends with its reader`() throws {
        let outcome = try workspace.shell("relaxed data generate sparse --rows 1000000000 --features 200 | head -n 1")
        #expect(outcome.output.contains(":") && outcome.errors.isEmpty, "\(outcome.errors)")
    }
}
