import Benchmarks
import Foundation
import TestSupport
import Testing

/// A table for a paper has the columns of the terminal, in one piece.
struct PaperTableTests {
    private let workspace = try! Workspace()

    private func cells(_ line: Substring, separator: String) -> [String] {
        line.components(separatedBy: separator).map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
    }

    /// Runs a command, and returns the lines of the table in the terminal and in Markdown, each from its header on.
    private func tables(of line: String) throws -> (terminal: [[String]], paper: [[String]]) {
        let outcome = try workspace.relaxed(line + " --json r.json", on: .idle())
        try #require(outcome.code == 0, "\(outcome.errors)")
        for file in ["t.md", "t.tex"] { try #require(try workspace.relaxed("report r.json --out \(file)").code == 0) }
        #expect(try workspace.text("t.tex").components(separatedBy: "\\begin{tabular}").count == 2)
        var paper = try workspace.text("t.md").replacing("\\", with: "").split(separator: "\n").filter {
            $0.hasPrefix("|")
        }
        paper.remove(at: 1)
        let printed = outcome.output.split(separator: "\n").filter { !$0.contains(/^on \S+:$/) }
        let rule = try #require(printed.firstIndex { $0.hasPrefix("---") })
        let terminal = [printed[rule - 1]] + printed[(rule + 1)...].prefix(paper.count - 1)
        // A terminal has no room for a column of collectives, and names them in headings.
        var ofPaper = paper.map { cells($0, separator: "|") }
        if ofPaper[0].starts(with: ["exchange", "collective"]) {
            for row in ofPaper.dropFirst() where !row[0].hasPrefix("plain") {
                #expect(outcome.output.contains("\non \(row[1]):\n"))
            }
            for index in ofPaper.indices { ofPaper[index].remove(at: 1) }
        }
        return (terminal.map { cells($0, separator: "  ") }, ofPaper)
    }

    @Test(arguments: [
        "codecs --codec bf16;sign -b 4K -e 16K -n 1 --draws 2",
        "mailboxes --mailbox communicator,window -b 256K -e 1M -n 1 -w 0 --rounds 1 --placement none",
        "collectives --clock virtual --workers 2,4 -b 4 -e 1K -f 16 --algorithm ring-allreduce,tree-allreduce",
        "collectives --clock virtual --workers 4 -b 16 -e 1K --algorithm ring-allreduce -n 1000",
        "collectives --clock virtual --workers 4 -b 4K -e 4K --codec sign --codec-time none",
        "collectives --clock virtual --workers 8 -b 64 -e 64 --algorithm gossip",
        "collectives --clock virtual --input heavy-tailed -b 16K -e 16K --codec fp8;sign --algorithm multi-server --codec-time 1ms --bandwidth 1Gbps,100Gbps",
    ])
    func `a benchmark has the same cells in both`(options: String) throws {
        let (terminal, paper) = try tables(of: "bench " + options)
        #expect(terminal == paper && paper.count > 2)
    }

    @Test func `four runs have the same columns and values in both`() throws {
        try workspace.write("data", sampleRows(256))
        let aggregation = "gradient-aggregation:collective="
        let (terminal, paper) = try tables(
            of:
                "train data --test data --workers 8 --clock virtual --compute 1ms --epochs 1 --batch-size 4 --algorithm "
                + "\(aggregation)ring-allreduce,dsgd,\(aggregation)parameter-server,asgd")
        // A report names a run by all settings in which it differs from the others.
        #expect(terminal.map { Array($0.dropFirst()) } == paper.map { Array($0.dropFirst()) } && paper.count == 5)
        #expect(try workspace.text("t.md").contains("Step sizes: "))
    }
}
