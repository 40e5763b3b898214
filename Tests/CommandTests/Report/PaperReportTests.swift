import Reporting
import Testing
import Training

@Suite struct PaperReportTests {
    @Test func `each built-in algorithm has exactly one colour`() {
        #expect(AlgorithmColors.names.joined().sorted() == Algorithm.builtIn.map { $0.facts.name }.sorted())
    }

    @Test(arguments: [
        ("--size 3.3in", "needs --figure"), ("--figure loss-epochs --size 3.3 --out a.pdf", "such as 3.3in"),
        ("--figure loss-epochs --size 3.3in --out a.csv", "CSV"), ("--figure timeline --size 3.3in", "timeline"),
    ])
    func `a size that cannot apply is refused`(options: String, fragment: String) throws {
        try expectRefusal("report record.json " + options, in: Workspace(), ["--size", fragment])
    }
}
