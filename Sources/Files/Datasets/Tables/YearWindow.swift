// Chooses the century of years that have two digits.

/// The 100 consecutive years for which years of two digits stand. It follows from the training rows, and not from
/// today's date, so that a file always means the same.
struct YearWindow: Equatable {
    let first: Int

    /// The window of POSIX, in which `WrittenDate` reads years.
    static let usual = YearWindow(first: 1969)

    /// From 1901 to 2099, dates that are a century apart are always this many days apart.
    private static let daysPerCentury = 36_525

    init(first: Int) { self.first = min(max(first, 1901), 2000) }

    /// The window for a column with these years of two digits. It is the usual one unless a date would then be in the
    /// 2060s. In that case, the window begins in the widest gap among the years below that date.
    init(shortYears: Set<Int>) {
        let years = shortYears.sorted()
        guard let late = years.first(where: (60..<69).contains), let last = years.last else {
            self = .usual
            return
        }
        var widest = (gap: 0, end: 0)
        for (before, year) in zip([last - 100] + years, years) where year <= late {
            // If all years occur, begin in 1930, as spreadsheets do.
            if year - before > widest.gap || year - before == widest.gap && year <= 30 {
                widest = (year - before, year)
            }
        }
        self.init(first: 1900 + widest.end - (widest.gap - 1) / 2)
    }

    /// The window for a column with years of four digits, which a later file may shorten.
    init(days: [Double]) {
        func year(_ day: Double?) -> Int { 1970 + Int(((day ?? 0) / 365.2425).rounded(.down)) }
        let least = year(days.min())
        let greatest = year(days.max())
        // Centre the window on the years, unless they fit into the usual window or into none.
        let spare = 99 - (greatest - least)
        let isUsual = spare < 0 || least >= Self.usual.first && greatest < Self.usual.first + 100
        self = isUsual ? .usual : YearWindow(first: least - spare / 2)
    }

    /// The days to add to a date with this year of two digits, if it was read in the usual window.
    func shift(ofShortYear year: Int) -> Double {
        Double((full(year) - Self.usual.full(year)) / 100 * Self.daysPerCentury)
    }

    /// The year for which a year of two digits stands.
    func full(_ year: Int) -> Int { first + (year + 100 - first % 100) % 100 }
}
