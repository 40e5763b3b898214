import Datasets
import Platform
import TestSupport
import Testing

/// Columns of dates with a few fields that are not dates.
@Suite struct DateColumnTests {
    private let scratch = try! Scratch()

    /// The days of January 1970, of which `odd` replaces the one in line 12.
    private func table(odd: some Sequence<UInt8>, days: Int = 30) -> [UInt8] {
        let rows = (0..<days).map { "1970-01-\($0 + 1),\($0 % 2)\n" }
        var bytes = Array("sold,y\n\(rows[..<10].joined())".utf8)
        bytes += odd
        bytes += ",0\n\(rows[11...].joined())".utf8
        return bytes
    }

    private func read(_ text: [UInt8], missing: [String] = []) throws -> DenseDataset {
        try dense(scratch.file("table.csv", text)) {
            $0.label = "y"
            $0.missing = missing
        }
    }

    @Test(arguments: ["0000-00-00", "NaT", "0000-00-00 00:00:00", "00.00.0000", "00/00/00"])
    func `a placeholder is a missing date`(odd: String) throws {
        let data = try read(table(odd: odd.utf8))
        #expect(data.columnNames == ["sold"] && data.values(ofRow: 10)[0].isNaN && data.values(ofRow: 11) == [11])
        let alone = try dense(scratch.file("new.csv", "sold,y\n\(odd),1\n")) { $0.like = data.columns }
        #expect(alone.values(ofRow: 0)[0].isNaN)
    }

    @Test(arguments: ["unknown", "1970-02-30", "13:05", "25569"])
    func `another text is an error that names its line`(odd: String) throws {
        let error = try #require(#expect(throws: InputError.self) { try read(table(odd: odd.utf8)) })
        #expect(error.place.hasSuffix(":12") && error.found.contains(odd) && error.found.contains("29 of 30"))
        #expect(try read(table(odd: odd.utf8), missing: [odd]).values(ofRow: 10)[0].isNaN)
    }

    @Test func `a few dates and a word stay categories, and so do seasons`() throws {
        #expect(try read(table(odd: "never".utf8, days: 12)).columnCount == 12)
        let seasons = (2009..<2015).map { "\($0)-\($0 - 1999),1\n" }.joined()
        #expect(try read(Array(("season,y\n" + seasons).utf8)).columnCount == 6)
    }

    private func loaded(_ dates: [String], like: [DenseColumn]? = nil) throws -> DenseReader.Loaded {
        var options = DenseReader.Options()
        options.like = like
        let text = "day;n\n" + dates.map { "\($0);1\n" }.joined()
        let reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 1)), options: options)
        return try reader.read(DataInput(scratch.file("dates.csv", text)))
    }

    @Test(arguments: [1940...1999, 1925...2010, 1975...2040], ["3/14/", "14-Mar-"])
    func `short years keep their order, also in a later file`(years: ClosedRange<Int>, start: String) throws {
        func days(_ data: DenseDataset) -> [Double] { (0..<data.rowCount).map { Double(data.values(ofRow: $0)[0]) } }
        let short = years.map { start + String($0).suffix(2) }
        let (full, found) = try (loaded(years.map { "\($0)-03-14" }).dataset, loaded(short))
        #expect(days(found.dataset) == days(full) && found.notes[0].contains("years of two digits are read as"))
        for trained in [full, found.dataset] {
            #expect(try days(loaded([short[0]], like: trained.columns).dataset) == [days(full)[0]])
        }
    }

    @Test(arguments: ["2021-08", "Aug 2021", "2021-08-01"])
    func `a column of months gets a hint on seasons`(august: String) throws {
        let months = (0..<60).map { august.replacing("2021", with: "\(1990 + $0 % 30)") }
        #expect(try loaded(months).notes[0].contains("--category"))
    }

    @Test func `a damaged date never makes categories`() throws {
        var random = SplitMix(seed: 2)
        var refused = 0
        for _ in 0..<100 {
            let odd = damaged(Array("1970-01-11".utf8), &random)
            do {
                #expect(try read(table(odd: odd)).columnNames == ["sold"], "\(odd)")
            } catch is InputError {
                refused += 1
            }
        }
        #expect((20..<98).contains(refused))
    }
}
