import Testing

@testable import Reporting

@Suite struct RunWarningsTests {
    @Test(arguments: [(0.000_151, "both round to 0.00015"), (0.000_17, "0.00017 against 0.00015")])
    func `a warning about a rise never compares two equal numbers`(last: Double, losses: String) {
        #expect(
            RunWarnings.poorEnd([record(losses: [0.000_15, last])]) == "the run ended above its first loss (\(losses))")
    }

    @Test(arguments: [(1, "a"), (2, "each of a, b"), (4, "each of a, b, c and 1 more"), (5, "every run")])
    func `the runs with few iterations are the subject of their warning`(count: Int, subject: String) {
        let notes = ["a", "b", "c", "d", "e"].enumerated().map { index, label in
            (label: label, texts: index < count ? ["it made only 8 iterations"] : [])
        }
        #expect(RunWarnings.lines(notes) == ["\(subject) made only 8 iterations"])
    }
}
