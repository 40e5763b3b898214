import Measurement
import Reporting
import Testing

/// Tables, plots and lines that fit 80 columns.
@Suite struct ShortOutputTests {
    private func staleness(_ taus: [UInt64]) -> StalenessSummary {
        let recorder = StalenessRecorder()
        for tau in taus { recorder.record(tau) }
        return StalenessSummary(method: .exact, every: 1, recorders: [recorder])
    }

    @Test func `a line of the staleness table combines all seeds`() {
        var table = StalenessTable(first: nil, workers: [2, 16])
        let line = table.line(
            workers: 16, [staleness([0, 0, 0, 4]), staleness([1, 1, 2, 100])], updatesPerSecond: 2e6)
        // The means are 1 and 26, so their standard error is 12.5.
        #expect(
            table.header + line == """
                 N  updates/s     loss       mean tau  interrupted  p50    p99      max  lost
                --  ---------  -------  -------------  -----------  ---  -----  -------  ----
                16     2.00 M        -        14 ± 12            -    1    100      100     -

                """)
        #expect(table.header.split(separator: "\n").allSatisfy { $0.count <= 80 })
    }

    @Test func `long lines are broken at spaces, and continued lines are indented`() {
        #expect("one two three\n  four five".wrapped(to: 9) == "one two\n  three\n  four\n  five")
        #expect("a_word_without_blanks x".wrapped(to: 5) == "a_word_without_blanks\n  x")
    }
}
