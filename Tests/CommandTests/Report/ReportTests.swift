import Foundation
import Testing

/// `relaxed report`: a page and single figures, from records that other verbs wrote.
@Suite struct ReportTests {
    let workspace: Workspace

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(120))
    }

    private func record(_ name: String, _ line: String) throws {
        let outcome = try workspace.relaxed("\(line) --quiet --json \(name)")
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    private func train(_ name: String, _ options: String) throws {
        try record(name, "train data --test data --epochs 2 \(options)")
    }

    /// Checks that the page loads nothing: it has no script, and no address that a browser would load.
    private func expectOffline(_ page: String) {
        #expect(!page.contains("<script") && !page.contains(" src=") && !page.contains("@import"))
        #expect(!page.contains(#/(?:href|url)\s*[=(]\s*["']?(?!#)[a-z]/#))
    }

    @Test(arguments: ["--sweep hidden=none;8", "--sweep objective=logistic,softmax"])
    func `the logistic loss and a softmax of two classes share a figure`(sweep: String) throws {
        try train("both.json", "--algorithm hogwild --workers 1 --step-size 0.1 \(sweep)")
        let outcome = try workspace.relaxed("report both.json --figure loss-epochs --out both.csv")
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    @Test func `a swept time has one place on the axis for all algorithms`() throws {
        try train("swept.json", "--algorithm hogwild:layout=shared,asgd --workers 2 --sweep compute=2us,8us")
        let outcome = try workspace.relaxed("report swept.json --figure staleness-by-compute --out points.csv")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let text = try workspace.text("points.csv")
        #expect(text.ranges(of: ",2e-06 s,").count == 2 && text.ranges(of: ",8e-06 s,").count == 2, "\(text)")
    }

    @Test func `a study without a single worker exports its table of tau`() throws {
        let options =
            "--algorithm asgd --workers 4 --epochs 1 --repeats 0 --step-size 0.02 --clock virtual --compute 1ms"
        try record("study.json", "staleness data \(options)")
        try #require(try workspace.relaxed("report study.json --out study.md").code == 0)
        let text = try workspace.text("study.md")
        #expect(text.contains("p99 tau") && text.contains("loss"), "\(text)")
    }

    @Test func `a page has a figure for everything that its records know`() throws {
        try train(
            "shared.json", "--algorithm sgd,asgd --workers 2 --seeds 2 --evaluations-per-epoch 2 --staleness exact")
        try train(
            "<script>alert(1)</script>.json".replacing("/", with: ""),
            "--algorithm gradient-aggregation,dsgd,asgd:servers=2 --workers 4 --clock virtual --compute 1ms --batch-size 4 --order shuffled"
        )
        try record("ring.json", "simulate --pattern ring-allreduce --workers 3 --megabytes 1")
        try record("codecs.json", "bench codecs -b 64 -e 64 -n 1 --codec sign --codec bf16")
        let names = try workspace.files().filter { $0.hasSuffix(".json") }
        let outcome = try workspace.run(Workspace.command, ["report"] + names, input: nil)
        #expect(outcome.code == 0, "\(outcome.errors)")
        let page = try workspace.text("report.html")
        for figure in [
            "loss-epochs", "loss-seconds", "loss-virtual-seconds", "loss-bytes", "consensus",
            "staleness-per-server", "delays-1", "predictions", "bench-encode", "bench-decode", "codec-error",
        ] {
            #expect(page.contains("<figure id=\"\(figure)\"><svg"), "\(figure)")
        }
        #expect(page.contains("<figure id=\"staleness\"><div class=\"panels\"><svg"))
        #expect(page.contains("&lt;script&gt;alert(1)") && page.contains("Timeline: ring.json"))
        expectOffline(page)
    }

    @Test func `a title stays text on the page and in a figure`() throws {
        try train("run.json", "--algorithm sgd")
        let title = #"<script>x_1 & "a" 'b' `date` 5%s"#
        for out in [["--out", "page.html"], ["--figure", "loss-epochs", "--out", "loss.svg"]] {
            let outcome = try workspace.run(
                Workspace.command, ["report", "run.json", "--title", title] + out, input: nil)
            #expect(outcome.code == 0, "\(outcome.errors)")
        }
        let (page, drawing) = (try workspace.text("page.html"), try workspace.text("loss.svg"))
        #expect(page.contains("<h1>&lt;script&gt;x_1 &amp; &quot;a&quot; 'b' `date` 5%s</h1>"))
        #expect(drawing.contains(#"x_1 &amp; "a" 'b' `date` 5%s"#) && !drawing.contains("<script"))
        expectOffline(page)
        try expectRefusal("report run.json --title a --figure loss-epochs --out a.csv", in: workspace, ["--title"])
    }

    @Test func `the page of a sweep begins with its heat map, and has one size of type`() throws {
        var names: [String] = []
        for (delay, step) in [(1, "0.01"), (1, "1e30"), (8, "0.01"), (8, "1e30")] {
            names.append("\(delay)-\(step).json")
            _ = try workspace.relaxed(
                "train data --objective squared --epochs 2 --algorithm delayed-sgd:law=constant:\(delay) "
                    + "--step-size \(step) --json \(delay)-\(step).json")
        }
        let outcome = try workspace.run(Workspace.command, ["report"] + names, input: nil)
        #expect(outcome.code == 0, "\(outcome.errors)")
        let page = try workspace.text("report.html")
        #expect(page.firstMatch(of: /<figure id="([^"]*)"/)?.1 == "loss-by-law-and-step-size")
        // A fast machine makes millions of updates per second.
        let inMillions = page.matches(of: /[^>]*illions\)/).map(\.output).filter { !$0.hasPrefix("updates per second") }
        #expect(inMillions.isEmpty, "a loss outside the plot must not choose the unit")
        #expect(page.contains("(×: diverged)") && page.contains("href='#gpPt1'"))
        #expect(Set(page.matches(of: /font-size="([^"]*)"/).map(\.1)) == ["12.00"])
    }

    @Test(.enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/rsvg-convert"), "no rsvg-convert"))
    func `a timeline has the format of its name`() throws {
        let simulate = "simulate --pattern ring-allreduce --workers 3 --megabytes 1"
        try record("ring.json", simulate + " --svg direct.pdf")
        for line in ["report ring.json --figure timeline --out ring.png", "topology ring --workers 3 --svg graph.png"] {
            #expect(try workspace.relaxed(line).code == 0)
        }
        for (name, head) in [("direct.pdf", "%PDF"), ("ring.png", "\u{FFFD}PNG"), ("graph.png", "\u{FFFD}PNG")] {
            #expect(try workspace.text(name).hasPrefix(head), "\(name)")
        }
        try expectRefusal("report ring.json --figure timeline --out a.csv", in: workspace, ["CSV for a timeline"])
        try expectRefusal(
            "simulate --pattern parameter-server --workers 300 --megabytes 1 --quiet --svg a.png", in: workspace,
            ["--svg a.png", "256 ranks"])
        let missing = try workspace.shell("PATH=/none && relaxed \(simulate) --svg b.pdf")
        #expect(missing.code == 2 && missing.output.isEmpty && missing.errors.contains("librsvg2-bin"))
    }

    @Test func `twenty runs take less than 2 MB`() throws {
        try train("runs.json", "--algorithm sgd,asgd --workers 2 --seeds 10 --evaluations-per-epoch 2")
        #expect(try workspace.relaxed("report runs.json --out page.html").code == 0)
        #expect(try workspace.bytes("page.html").count < 2_000_000)
    }

    @Test func `a figure has the numbers of its record, in the format of its name`() throws {
        try train("run.json", "--algorithm sgd --seed 3")
        #expect(try workspace.relaxed("report run.json --figure loss-epochs --out loss.csv").code == 0)
        let points = try decode(Record.self, workspace.text("run.json")).points
        let lines = try workspace.text("loss.csv").split(separator: "\n")
        #expect(lines[0] == "series,x,y,low,high" && lines.count == 1 + points.count)
        for (line, point) in zip(lines.dropFirst(), points) {
            let values = line.split(separator: ",", omittingEmptySubsequences: false).suffix(4).map { Double($0) }
            #expect(values[0] == point.epoch && values[1] == point.loss)
        }
        for (name, head) in [("loss.svg", "<?xml"), ("loss.pdf", "%PDF"), ("loss.png", "\u{FFFD}PNG")] {
            #expect(try workspace.relaxed("report run.json --figure loss-epochs --theme dark --out \(name)").code == 0)
            #expect(try workspace.text(name).hasPrefix(head), "\(name)")
        }
    }

    @Test(arguments: ["svg", "pdf", "png", "html"])
    func `a drawing that breaks off is an error and replaces nothing`(ending: String) throws {
        try train("run.json", "--algorithm sgd")
        try workspace.write("old.\(ending)", "old")
        // Limit files to 8 blocks of 512 bytes, which every drawing exceeds. gnuplot itself does not notice that it
        // cannot write.
        let outcome = try workspace.shell(
            "ulimit -f 8; relaxed report run.json --out old.\(ending)"
                + (ending == "html" ? "" : " --figure loss-epochs"))
        #expect(outcome.code == 1)
        #expect(outcome.errorLines.count == 1 && outcome.errors.contains("could not be written"), "\(outcome.errors)")
        #expect(try workspace.text("old.\(ending)") == "old")
    }

    @Test func `a run of one point, and one that diverged, have a page`() throws {
        try record("short.json", "train data --epochs 1 --algorithm sgd --max-seconds 1e-9 --evaluations-per-epoch 0")
        let diverged = try workspace.relaxed(
            "train data --algorithm gd --objective squared --step-size 1e30 --epochs 9 --json diverged.json")
        #expect(diverged.code == 1)
        for name in ["short", "diverged"] {
            let outcome = try workspace.relaxed("report \(name).json --out \(name).html")
            #expect(outcome.code == 0, "\(outcome.errors)")
            expectOffline(try workspace.text("\(name).html"))
        }
        #expect(try workspace.text("diverged.html").contains("diverged"))
    }

    @Test func `an axis over many decades lists its labels`() throws {
        _ = try workspace.relaxed("train data --algorithm gd --objective squared --step-size 1e30 --json run.json")
        try workspace.write("gnuplot", "#!/bin/sh\ncat >'\(workspace.folder.path)/script'\n")
        _ = try workspace.shell(
            "chmod +x gnuplot; PATH=$PWD:$PATH relaxed report run.json --figure loss-epochs --out a.svg")
        let line = try #require(
            try workspace.text("script").split(separator: "\n").last { $0.hasPrefix("set ytics (") })
        let labels = line.matches(of: #/'(.+?)'/#).map(\.1)
        #expect(labels == ["1e-8", "1", "1e8", "1e16", "1e24", "1e32", "1e40", "1e48", "1e56", "1e64"])
    }

    @Test func `what is no record, or cannot be compared, is refused in one line`() throws {
        try train("run.json", "--algorithm sgd")
        try workspace.write("other", sampleRows(80))
        try record("other.json", "train other --epochs 1 --algorithm sgd")
        let text = try workspace.text("run.json")
        try workspace.write("cut.json", String(text.prefix(text.count / 2)))
        try workspace.write("schema.json", text.replacing("\"schema\" : 1", with: "\"schema\" : 7"))
        try workspace.write("none.json", "{\"schema\": 1}")
        let uneven = "\"staleness\" : {\"delayedBy\": [[1, 2], [3]],"
        try workspace.write("uneven.json", text.replacing("\"staleness\" : {", with: uneven))
        for (words, fragments) in [
            ("run.json other.json", ["other.json: found runs on other (80 rows)", "cannot be compared"]),
            ("cut.json", ["cut.json: found invalid or incomplete JSON"]),
            ("schema.json", ["schema.json: found schema 7, expected schema 1"]),
            ("uneven.json", ["uneven.json: found a matrix \"staleness.delayedBy\" that is not square"]),
            ("none.json", ["none.json: found a record without runs"]), ("data", ["data: found invalid"]),
            ("nosuch.json", ["nosuch.json: found no such file"]),
            ("run.json --figure los-epochs --out a.svg", ["--figure: found \"los-epochs\"", "loss-epochs"]),
            ("run.json --figure loss-epochs --out a.gif", ["--out a.gif", ".svg, .pdf, .png or .csv"]),
            ("run.json --out run.json", ["--out run.json"]), ("run.json --theme grey", ["--theme", "light"]),
            ("run.json --out page.pdf", ["--out page.pdf", "--figure"]),
            ("run.json --target-loss 1 --figure accuracy-epochs --out a.svg", ["--target-loss needs a page"]),
            ("run.json --target-loss nan", ["--target-loss: found \"nan\""]),
        ] {
            try expectRefusal("report \(words)", in: workspace, fragments)
        }
    }
}
