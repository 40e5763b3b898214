import Foundation
import Testing

/// `relaxed survey`, on the smallest budget. Each row gets one iteration even if the time has run out, and budgets
/// below 20 s have one round. So the rows do not depend on the speed of the machine.
@Suite struct SurveyCommandTests {
    private let workspace: Workspace
    private let survey = "survey data.csv --label class --ignore price --workers 2 --budget 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data.csv", tableRows(200))
    }

    private func record(_ name: String) throws -> [String: Any] {
        try #require(try JSONSerialization.jsonObject(with: workspace.bytes(name)) as? [String: Any])
    }

    @Test func `one record has all parts, and report makes the same page from it`() throws {
        let outcome = try workspace.relaxed("\(survey) --out mine.html")
        #expect(outcome.code == 0 && outcome.output.contains("1. With 2 workers"), "\(outcome.output)\(outcome.errors)")
        #expect(outcome.output.split(separator: "\n").allSatisfy { $0.count <= 80 })
        let record = try record("mine.json")
        let train = try workspace.runs("train data.csv --label class --ignore price")[0]
        let timed = try StoredRun.all(in: workspace.text("mine.json")).filter { $0["defaults.isPlain"] == true }
        #expect(
            timed.map { $0["settings.batchSize"] } == [64, 32]
                && timed.allSatisfy { $0.text("identity.step-size") == train["identity.step-size"] })
        #expect(outcome.output.contains("gradient-aggregation, the default"))
        let rows = try #require(record["rows"] as? [[String: Any]])
        #expect(
            (record["runs"] as? [Any])?.count == 6 && rows.count { $0["algorithm"] != nil } == 15 && rows.count == 22)
        #expect(try workspace.relaxed("report mine.json --out -").output == workspace.text("mine.html"))
        #expect(try workspace.relaxed("bench compare mine.json mine.json").code == 0)
    }

    @Test func `the page holds its record, whatever the files are called`() throws {
        let name = "a</script><script>alert(1)<!--.csv"
        try FileManager.default.createDirectory(
            atPath: workspace.folder.path + "/a<", withIntermediateDirectories: true)
        try workspace.write(name, tableRows(200))
        try #require(try workspace.relaxed(survey.replacing("data.csv", with: name)).code == 0)
        let page = try workspace.text("survey.html")
        #expect(page.ranges(of: "<script").count == 1 && page.ranges(of: "</script").count == 1)
        #expect(page.contains("Please send this page"))
        let again = try workspace.relaxed("report survey.html --out -").output
        #expect(again == page)
        try workspace.write("cut.html", String(page.dropLast(200)))
        try expectRefusal("report cut.html --out -", in: workspace, ["a page without a record"])
    }

    @Test func `a survey of the flights studies the neural network, too`() throws {
        let outcome = try workspace.relaxed("survey --workers 2 --budget 1ms")
        #expect(outcome.output.contains(". For a small neural network"), "\(outcome.output)\(outcome.errors)")
        let runs = try #require(try record("survey.json")["networkRuns"] as? [[String: Any]]).map(StoredRun.init)
        #expect(runs.count == 4 && runs.allSatisfy { $0.text("identity.hidden") == "16,256" })
        #expect(try workspace.text("survey.html").contains("What the workers gain, for the neural network"))
    }

    @Test(arguments: ["", "--sparse", "--hidden 4"]) func `no output to send holds a word of the table`(form: String)
        throws
    {
        let rows = (0..<200).map { k in
            let doctor = ["Dr Quillfeather", "dr quillfeather", "Vanished"][k % 3]
            let diagnosis = ["melanoma", "naevus", "keratosis"][k * k % 7 % 3]
            return "\(doctor),\"$91,357\",\(k % 40),wardword\(k % 2),\(diagnosis)\n"
        }
        let table = "Confidential trial Zebra9\ndoctorcol,salarycol,agecol,wardcol,diagnosiscol\n" + rows.joined()
        try #require(try workspace.shell("mkdir jdoe77").code == 0)
        try workspace.write("jdoe77/acmerows.csv", table)
        try workspace.write("jdoe77/acmetest.csv", table)
        let folder = workspace.folder.path + "/jdoe77"
        let outcome = try workspace.relaxed(
            "survey \(folder)/acmerows.csv --test \(folder)/acmetest.csv --label diagnosiscol --positive melanoma "
                + "--ignore wardcol --category agecol --missing Vanished \(form) --workers 2 --budget 1ms "
                + "--out \(folder)/acmepage.html")
        try #require(outcome.code == 0 && outcome.errors.contains("Quillfeather"), "\(outcome.errors)")
        let again = try workspace.relaxed("report \(folder)/acmepage.json --out -").output
        let planted = [
            "quillfeather", "vanished", "melanoma", "naevus", "keratosis", "91,357", "wardword", "zebra9", "doctorcol",
            "salarycol", "agecol", "wardcol", "diagnosiscol", "jdoe77", "acme", workspace.folder.path.lowercased(),
            Workspace.command.path.lowercased(),
        ]
        for text in [try workspace.text("jdoe77/acmepage.html"), try workspace.text("jdoe77/acmepage.json"), again] {
            #expect(planted.filter(text.lowercased().contains) == [])
            #expect(text.contains("--label=PRIVATE") && text.contains("own data"))
        }
    }

    @Test func `the page of an earlier version's record does not ask to be sent`() throws {
        try #require(try workspace.relaxed(survey).code == 0)
        try workspace.write("old.json", workspace.text("survey.json").replacing(/"isShareable" *: true,/, with: ""))
        let page = try workspace.relaxed("report old.json --out -").output
        #expect(page.contains("Do not publish this page") && !page.contains("Please send"))
    }

    @Test func `tau is that of the shared model, and the gain is that of the fastest layout`() throws {
        #expect(try workspace.relaxed("data generate sparse --rows 10000 --features 500 --out rows.libsvm").code == 0)
        #expect(try workspace.relaxed("survey rows.libsvm --workers 2 --budget 1ms").code == 0)
        let runs = try #require(try record("survey.json")["runs"] as? [[String: Any]])
        let layouts = runs.compactMap { ($0["layout"] as? [String: Any])?["name"] as? String }
        #expect(layouts == ["shared", "shared", "shared", "per-core"])
    }

    @Test func `without gnuplot the page has the findings, the tables and the command for the figures`() throws {
        let outcome = try workspace.shell("PATH=/nowhere relaxed \(survey) --json 'my record.json'")
        #expect(outcome.code == 0 && outcome.errors.contains("relaxed report 'my record.json'"), "\(outcome.errors)")
        let page = try workspace.text("survey.html")
        #expect(page.contains("on one shared model misses") && page.contains("Median time of AllReduce"))
        #expect(page.contains("relaxed report survey.html") && !page.contains("my record") && !page.contains("<figure"))
    }

    @Test(arguments: [
        "missing.csv", "data.csv --label nothing", "--out page.png", "--out a.html --json a.html", "--budget 0",
        "data.csv --out data.csv", "--out no/folder/page.html",
    ]) func `unusable input is refused before anything is written`(arguments: String) throws {
        let outcome = try workspace.relaxed("survey \(arguments)")
        #expect(outcome.code == 2 && outcome.errorLines.count == 1, "\(outcome.errors)")
        #expect(try workspace.files() == ["data.csv"])
    }

    @Test(arguments: [
        "codecs -b 1K -e 64K -f 64 --details", "collectives -e 1K --workers 2 --details", "mailboxes -b 64 -e 64",
    ]) func `an interrupted benchmark keeps its record`(arguments: String) throws {
        let process = try workspace.process("bench \(arguments) --rounds 1000 --json rows.json")
        try process.runUntilItWorks(then: SIGINT)
        #expect(process.terminationStatus == 130)
        let warnings = try record("rows.json")["warnings"] as? [String]
        #expect(warnings?.last == "the benchmark was interrupted, so rows or rounds are missing")
    }

    @Test(arguments: [
        ("train --algorithm fedavg --participants 0.1", "--algorithm fedavg:participants=0.1"),
        ("train --algorithm asgd,diloco --period=50", "--algorithm diloco:period=50"),
        ("bench codecs --codec quantize --bits 3", "--codec quantize:bits=3"),
        ("train --algorithm csgd --codec sign,fp16", "'sign;fp16'"),
        ("bench codecs --codec bf16,fp8,eden", "'bf16;fp8;eden'"),
    ]) func `a misplaced setting is answered with the correct form`(line: String, form: String) throws {
        let outcome = try workspace.relaxed(line)
        #expect(
            outcome.code == 2 && outcome.errorLines.count == 1 && outcome.errors.contains(form), "\(outcome.errors)")
    }
}
