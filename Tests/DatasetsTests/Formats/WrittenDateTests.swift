import Datasets
import Foundation
import TestSupport
import Testing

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
        #expect(["2023-02-29", "2024-12-32", "1.2.10", "12:61", "2024-13", "", "2024-01-01x"].compactMap(days) == [])
    }

    @Test func `durations are days`() {
        let texts = ["3 days", "0 days 06:00:00", "-1 days +18:00:00", "1 day, 12:00:00", "2 days 00:00:00.000000"]
        #expect(texts.map(days) == [3, 0.25, -0.25, 1.5, 2])
        #expect(["3 days ago", "days", "3 dayss", "1.5 days", "3 days "].compactMap(days) == [])
    }

    @Test func `a month is its first day, and a year between points may be short`() {
        let dates = ["1970-02", "1970/02", "02/1970", "2/1970", "Feb 1970", "February 1970", "Feb-1970", "01.02.70"]
        #expect(dates.map(days) == dates.map { _ in 31 } && days("29.02.24 12:00") == 19_782.5)
        let others = ["1970-2", "1970-00", "1234-02", "13/1970", "2-1970", "1970-02 12:00", "29.02.23", "1.02.70"]
        #expect(others.compactMap(days) == [])
    }

    @Test func `months may have names`() {
        let dates = ["2 Feb 1970", "02-FEB-70", "February 2, 1970", "Feb. 2 1970", "02feb1970", "Feb 2, 1970 12:00 AM"]
        #expect(dates.map(days) == dates.map { _ in 32 } && days("1 Sept 1970") == 243)
        let others = ["Feb 197", "Feb-70", "2 Feb", "30 Feb 1970", "2 Ma 1970", "2 Market 1970", "May", "2 Feb 197"]
        let codes = ["DEC-1-1001", "11DEC9876", "MAR1-10", "Marc 1 2012", "-Mar 1 2024", "May 1-15", "1-May 15"]
        #expect((others + codes).compactMap(days) == [])
    }

    @Test func `a damaged date with a name is refused, or read like the one with a number`() {
        var random = SplitMix(seed: 6)
        var accepted = 0
        for _ in 0..<2_000 {
            let text = String(decoding: damaged(Array("24 Jun 2014".utf8), &random), as: UTF8.self)
            guard let found = days(text), let date = text.wholeMatch(of: /(\d+) Jun (\d{4})/) else { continue }
            #expect(found == days("\(date.1).6.\(date.2)"))
            accepted += 1
        }
        #expect(accepted > 20)
    }

    @Test func `dates without marks need a time`() {
        #expect(["19700102T060000", "19700102T0730+0130", "1970-01-02T060000.0Z"].map(days) == [1.25, 1.25, 1.25])
        #expect(["19700102", "19701302T000000", "19700102T06000", "19700102T060099", "0600"].compactMap(days) == [])
    }

    @Test func `a damaged date without marks is read like the one with marks`() {
        var random = SplitMix(seed: 5)
        var accepted = 0
        for _ in 0..<2_000 {
            let bytes = damaged(Array("20140624T130559".utf8), &random)
            let found = WrittenDate(bytes, isDayFirst: false)?.days
            guard bytes.count == 15, bytes[8] == UInt8(ascii: "T"), bytes.count(where: { $0 &- 48 < 10 }) == 14 else {
                continue
            }
            var marked = bytes
            for (place, mark) in zip([13, 11, 6, 4], "::--".utf8) { marked.insert(mark, at: place) }
            #expect(found == WrittenDate(marked, isDayFirst: false)?.days)
            if found != nil { accepted += 1 }
        }
        #expect(accepted > 50)
    }
}
