import Foundation
import Platform
import Testing

@Suite struct NoFileLostTests {
    private let workspace: Workspace
    private let train =
        "train data --algorithm dsgd --workers 2 --epochs 1 --batch-size 8 --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(40))
    }

    /// In these command lines, IN stands for an input file and OUT for an output file.
    @Test(arguments: [
        "train IN --json OUT", "train data --test IN --model-out OUT", "train data --model-in IN --csv OUT",
        "train data --algorithm dsgd:topology=file:IN --json OUT", "train data --algorithm asgd --replay IN --json OUT",
        "staleness IN --csv OUT", "staleness --log IN --json OUT", "predict IN data --out OUT",
        "predict data IN --out OUT",
        "report IN --out OUT", "survey IN --out OUT", "survey data --test IN --json OUT", "advise IN --json OUT",
        "advise data --network IN --json OUT", "theory IN --json OUT", "simulate --events IN --json OUT",
        "topology file:IN --json OUT",
        "bench compare IN data --json OUT", "bench compare data IN --json OUT",
        "codecs sign --encode-file IN --out OUT",
        "codecs --decode-file IN --out x.npy --json OUT", "bench codecs --input IN --json OUT",
        "data info IN --json OUT",
        "data convert IN OUT", "data convert data OUT --like IN",
        "algorithms @IN --json OUT",
    ])
    func `no output replaces an input`(line: String) throws {
        let content = line.contains("--network") ? "group 0-1\n" : "#23\n"
        try workspace.write("in.f32", content)
        try FileManager.default.createSymbolicLink(
            atPath: workspace.folder.path + "/link", withDestinationPath: "in.f32")
        for out in ["./in.f32", "link"] {
            try expectRefusal(
                line.replacing("IN", with: "in.f32").replacing("OUT", with: out), in: workspace, ["another file"])
        }
        #expect(try workspace.text("in.f32") == content)
    }

    @Test func `a file that was not named is replaced only by the verb that wrote it`() throws {
        #expect(try workspace.relaxed("\(train) --json runs.json").code == 0)
        try expectRefusal("survey data --out runs.html", in: workspace, ["runs.json", "did not write"])
        for _ in 0..<2 { #expect(try workspace.relaxed("report runs.json").output == "the page is report.html\n") }
        try workspace.write("report.html", "mine")
        try expectRefusal("report runs.json", in: workspace, ["did not write"])
    }

    @Test(arguments: [false, true]) func `a record that is being resumed has one writer`(otherResumes: Bool) throws {
        let line = "\(train) --json r.json" + (otherResumes ? "" : " --resume")
        try withExtendedLifetime(FileClaim(workspace.folder.path + "/r.json", isExclusive: otherResumes)) {
            try expectRefusal(line, in: workspace, ["another command"])
            #expect(try workspace.relaxed("\(train) --json other.json --resume").code == 0)
        }
        #expect(try workspace.relaxed(line).code == 0)
    }

    @Test func `a full disk is said at once, and a survey still prints its findings`() throws {
        let sweep = try workspace.shell("ulimit -f 4; relaxed \(train) --seeds 3 --jobs 1 --quiet --json r.json")
        #expect(sweep.code == 1 && sweep.errorLines.map { $0.prefix(5) } == ["warni", "error"], "\(sweep.errors)")
        let survey = try workspace.shell(
            "( (ulimit -f 0; relaxed survey data --workers 2 --budget 1s); echo code $?) 2>&1 | cat")
        #expect(
            survey.output.contains("1. With 2 workers") && survey.output.contains("could not be written")
                && survey.output.hasSuffix("code 1\n"),
            "\(survey.output)")
    }

    private func writeShard(_ name: String, floats: Int) throws {
        let header = #"{"\#(name)":{"dtype":"F32","shape":[\#(floats)],"data_offsets":[0,\#(4 * floats)]}}"#
        try workspace.write(
            name,
            [UInt8(header.utf8.count), 0, 0, 0, 0, 0, 0, 0] + header.utf8 + Array(repeating: 60, count: 4 * floats))
    }

    @Test func `shards are replaced all together or not at all`() throws {
        try writeShard("a", floats: 4)
        try writeShard("b", floats: 4_000)
        try workspace.write("index", #"{"weight_map": {"a": "a", "b": "b"}}"#)
        try workspace.write("m-00001-of-00002.safetensors", "old")
        #expect(try workspace.relaxed("codecs bf16 --encode-file index --out encoded").code == 0)
        try expectRefusal(
            "codecs --decode-file encoded --out m.safetensors.index.json", in: workspace, ["without the index"])
        try workspace.write("m.safetensors.index.json", "old")
        let (before, decode) = (
            try workspace.files(), "relaxed codecs --decode-file encoded --out m.safetensors.index.json"
        )
        #expect(try workspace.shell("ulimit -f 4; \(decode)").code == 1 && workspace.files() == before)
        #expect(try workspace.bytes("m-00001-of-00002.safetensors").count == 3)
        #expect(try workspace.shell(decode).code == 0 && workspace.bytes("m-00001-of-00002.safetensors").count > 3)
    }

    @Test(arguments: ["../\u{301}a", "\u{600}/a"]) func `a shard cannot be in another folder`(name: String) throws {
        try workspace.write("index", #"{"weight_map": {"a": "\#(name)"}}"#)
        try expectRefusal(
            "codecs bf16 --encode-file index --out encoded", in: workspace, ["in the folder of the index"])
    }

    @Test func `text stays text in LaTeX and in figures`() throws {
        let loss = try workspace.runs("\(train) --step-size 0.1")[0].lastPoint["loss"] as? Double
        #expect(try workspace.relaxed("\(train) --algorithm dsgd,asgd --step-size 0.1,0.2 --json r.json").code == 0)
        #expect(try workspace.relaxed(#"report r.json --out t.tex --title 5%_\input{x}"#).code == 0)
        let table = try workspace.text("t.tex")
        #expect(
            table.contains(#"5\%\_\textbackslash{}input\{x\}"#)
                && table.contains(String(format: " & %.5f & ", loss ?? 0)), "\(table)")
        try expectRefusal("report r.json --out t.docx", in: workspace, [".docx"])
        let figure = try workspace.relaxed("report r.json --figure loss-epochs --title 'f''(x)`x` --legend one;two")
            .output
        #expect(figure.contains(">'f''(x)`x`<"))
    }

    @Test func `the limits of Slurm and of the kernel set the workers`() throws {
        let granted = try workspace.shell("export SLURM_CPUS_PER_TASK=1; relaxed train data --algorithm asgd --json -")
        #expect(try StoredRun.all(in: granted.output)[0]["settings.workers"] == 1)
        let mappings = try String(contentsOfFile: "/proc/sys/vm/max_map_count", encoding: .utf8)
        if Int(mappings.dropLast()) ?? .max < 120_000 {
            try expectRefusal("survey --workers 60000", in: workspace, ["this kernel allows"])
        }
    }

    @Test func `the schema explains a key`() throws {
        let line = "points.bytesSent: the bytes that all ranks, servers included, have sent so far.\n"
        #expect(try workspace.relaxed("schema points").output.contains(line))
        try expectRefusal("schema nothing", in: workspace, ["nothing"])
    }
}
