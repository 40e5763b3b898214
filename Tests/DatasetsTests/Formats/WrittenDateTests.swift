import Foundation
import Testing

@testable import Datasets

@Suite struct WrittenDateTests {
    private func days(_ text: String) -> Double? { WrittenDate(Array(text.utf8), isDayFirst: false)?.days }

    @Test func `dates are those of the calendar`() {
        for day in stride(from: -40_000.25, to: 60_000, by: 97) {
            #expect(days(Date(timeIntervalSince1970: 86_400 * day).ISO8601Format()) == day)
        }
        #expect(
            ["1/2/70 6:00 PM", "1970-01-02 07:30:00.0+01:30", "12:00 AM", "31.12.1969"].map(days) == [
                1.75, 1.25, 0, -1,
            ])
        #expect(["2023-02-29", "2024-12-32", "1.2.10", "12:61", "2024-01", "", "2024-01-01x"].compactMap(days) == [])
    }
}
