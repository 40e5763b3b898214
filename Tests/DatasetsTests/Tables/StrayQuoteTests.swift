import Datasets
import Platform
import TestSupport
import Testing

/// Two stray quotes must not join the rows between them in silence.
@Suite struct StrayQuoteTests {
    private let scratch = try! Scratch()

    private func notes(_ text: String, as format: DataFormat) throws -> [String] {
        let input = try DataInput(scratch.file("table", text), format: format)
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        return try format == .csv
            ? DenseReader(team: team).read(input).notes : RatingsReader(team: team).read(input).notes
    }

    @Test(arguments: [DataFormat.csv, .ratings])
    func `joined rows are an error between tabs, and get a note between commas`(format: DataFormat) throws {
        let text = "user,item,rating,title\na,x,1,Red\nb,y,2,\"Blue\n\nc,x,3,Green\nd,y,4,single 12\"\ne,x,5,Red\n"
        #expect(try notes(text, as: format).contains { $0.contains("line 3 has a quote that joins 3 lines") })
        let error = try #require(
            #expect(throws: InputError.self) { try notes(text.replacing(",", with: "\t"), as: format) })
        #expect(error.place.hasSuffix(":3") && error.found.contains("quote"))
    }

    @Test func `a field may have several lines`() throws {
        #expect(try notes("n\ttitle\tm\n1\t\"Blue\nmoon\"\t2\n3\tRed\t4\n", as: .csv) == [])
    }
}
