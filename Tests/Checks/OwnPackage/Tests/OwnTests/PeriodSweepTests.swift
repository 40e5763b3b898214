import Foundation
import Testing

@testable import Own

@Suite struct PeriodSweepTests {
    @Test func `a resumed sweep prints the table of an undisturbed one`() throws {
        let files = ["resumed", "whole"].map { FileManager.default.temporaryDirectory.path() + "/\($0)-\(UUID())" }
        defer { for file in files { try? FileManager.default.removeItem(atPath: file) } }
        _ = try sweepPeriods([4], seeds: [1, 2], savingTo: files[0])
        let (table, kept) = try sweepPeriods([1, 4], savingTo: files[0])
        #expect(try kept == 2 && table == sweepPeriods([1, 4], savingTo: files[1]).0)
        #expect(table.hasPrefix("lowest") && table.contains("means of 3 seeds") && table.contains("step size"))
    }
}
