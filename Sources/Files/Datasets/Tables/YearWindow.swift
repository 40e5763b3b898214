// Chooses the century of years that have two digits.

/// The 100 consecutive years for which years of two digits stand. It follows from the training rows, and not from
/// today's date, so that a file always means the same.
struct YearWindow: Equatable {
    let first: Int

    /// The window of POSIX, 1969 to 2068, in which `WrittenDate` reads years.
    static let usual = YearWindow(first: 1969)

    /// From 1901 to 2099, dates that are a century apart are always this many days apart.
    private static let daysPerCentury = 36_525

    /// Keeps the window within 1901 to 2099, where `daysPerCentury` holds.
    init(first: Int) { self.first = min(max(first, 1901), 2000) }

    /// The window for a column with these years of two digits. It is the usual one unless a date would then be in the
    /// 2060s. In that case, the window begins in the widest gap among the years below that date.
    init(shortYears: Set<Int>) {
        let years = shortYears.sorted()
        guard let firstOfSixties = years.first(where: (60..<69).contains), let last = years.last else {
            self = .usual
            return
        }
        var widest = (gap: 0, yearAfter: 0)
        // The years wrap around, so the last one also precedes the first.
        for (previous, year) in zip([last - 100] + years, years) where year <= firstOfSixties {
            let gap = year - previous
            // Ties go to the last gap up to 30. So if all years occur, the window begins in 1930, as in spreadsheets.
            if gap > widest.gap || (gap == widest.gap && year <= 30) { widest = (gap, year) }
        }
        let middleOfGap = widest.yearAfter - (widest.gap - 1) / 2
        self.init(first: 1900 + middleOfGap)
    }

    /// The window for a column with years of four digits, which a later file may shorten. `days` count from 1970.
    init(days: [Double]) {
        func year(_ day: Double?) -> Int { 1970 + Int(((day ?? 0) / 365.2425).rounded(.down)) }
        let least = year(days.min())
        let greatest = year(days.max())
        // Centre the window on the years, unless they fit into the usual window or into none.
        let spareYears = 99 - (greatest - least)
        let fitsUsual = least >= Self.usual.first && greatest < Self.usual.first + 100
        self = spareYears < 0 || fitsUsual ? .usual : YearWindow(first: least - spareYears / 2)
    }

    /// The days to add to a date with this year of two digits, if it was read in the usual window.
    func shift(ofShortYear year: Int) -> Double {
        Double((full(year) - Self.usual.full(year)) / 100 * Self.daysPerCentury)
    }

    /// The year for which a year of two digits stands.
    func full(_ year: Int) -> Int { first + (year + 100 - first % 100) % 100 }
}
