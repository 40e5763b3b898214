import Datasets
import Platform
import TestSupport
import Testing

/// CSV and ratings find the rows of a table by the same rules.
@Suite struct SharedTableRulesTests {
    private let scratch = try! Scratch()

    private func ratings(
        _ bytes: some Sequence<UInt8>, _ configure: (inout RatingsReader.Options) -> Void = { _ in }
    ) throws -> (rows: [String], notes: [String]) {
        var options = RatingsReader.Options()
        configure(&options)
        let reader = RatingsReader(team: try WorkerTeam(placement: .unpinned(workers: 1)), options: options)
        let found = try reader.read(DataInput(scratch.file("ratings", Array(bytes)), format: .ratings))
        let data = found.dataset
        let rows = (0..<data.rowCount).map { data[$0] }
        return (rows.map { "\(data.users[Int($0.user)]) \(data.items[Int($0.item)]) \($0.value)" }, found.notes)
    }

    private static let rows = "1,10,4\n2,20,5\n"
    private static let table = "user,item,rating\n" + rows
    private let expected = ["1 10 4.0", "2 20 5.0"]

    @Test(arguments: [
        ("Report of May\nMade in 2023\n" + table + "\n", "is a title"),
        ("Who,,Stars\nuser,item,number of stars\n" + rows, "is a title"),
        ("Report,2023,\n" + table, "is a title"), ("user,item,rating\nid,id,stars\n" + rows, "it has units"),
        ("user,item,rating\n,,number of stars\n" + rows, "it has units"), (table + "Total,,9\n", "sums up"),
        (table + "# end\n", ""), (String(repeating: "# licence\n", count: 30) + table, ""),
        ("#a,b,c,d\n" + table, "is a title"), ("#2,2,2\n" + rows, "it is a comment"),
        ("#a,b,c\n#d,e,f\n#user,item,rating\n" + rows, "it is a comment"),
        ("sep=^\n" + table.replacing(",", with: "^"), ""),
    ]) func `both readers leave out the same lines, and say so`(text: String, note: String) throws {
        let found = try ratings(text.utf8)
        #expect(found.rows == expected)
        #expect(note.isEmpty ? found.notes.isEmpty : found.notes.contains { $0.contains(note) }, "\(found.notes)")
        let reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 1)))
        let table = try reader.read(DataInput(scratch.file("table", text), format: .csv))
        #expect(table.dataset.allValues == [[1, 10, 4], [2, 20, 5]] && table.notes == found.notes)
    }

    @Test(arguments: [
        "Stars,,\nof May,,\n" + rows, ",Who,Stars\n" + table, "Who,,Stars\n" + table, ",0,1,2\n0,1,10,4\n1,2,20,5\n",
        "#MovieLens user ratings\n1 10 4\n2 20 5\n", "#,item,user,rating\n1,10,1,4\n2,20,2,5\n",
        "Source: MovieLens\n1::10::4\n2::20::5\n", "Stars\nitem::user::rating\n10::1::4\n20::2::5\n",
        "1 10 4 12:30:00\n2 20 5 12:31:00\n",
    ]) func `ratings are found below titles and next to times`(text: String) throws {
        #expect(try ratings(text.utf8).rows == expected)
    }

    @Test func `rows of LIBSVM are not split at their colons`() {
        #expect(throws: InputError.self) { try ratings("5 0:1 10:1\n3 1:1 11:1\n".utf8) }
    }

    @Test func `the last column lacks its name if the first one repeats values`() throws {
        let names = { (text: String) in try dense(scratch.file("table", text), format: .csv).columnNames }
        #expect(try names("a,b\n1,5,7\n1,6,8\n") == ["a", "b", "3"])
        #expect(try names("a,b\n4,5,7\n2,6,8\n") == ["1", "a", "b"])
        #expect(try ratings("user,item,rating\n1,10,4,99\n1,20,5,98\n".utf8).rows == ["1 10 4.0", "1 20 5.0"])
    }

    @Test func `columns of ratings are chosen in any case, and a comment may name them`() throws {
        #expect(try ratings("B,A,C\n10,1,4\n20,2,5\n".utf8) { $0.columns = ["a", "b", "c"] }.rows == expected)
        #expect(try ratings("# item,user,rating\n10,1,4\n20,2,5\n".utf8) { $0.header = .present }.rows == expected)
    }

    @Test(arguments: [
        ("a,x,\"1,036\"\nb,y,7\n", ["a x 1036.0", "b y 7.0"], "thousands separators"),
        ("a;x;3,125\nb;y;7\n", ["a x 3.125", "b y 7.0"], "decimal marks"),
        ("a;1.5;4,5\nb;2.5;7\n", ["a 1.5 4.5", "b 2.5 7.0"], ""),
        ("a,x,\"4,5\",99\nb,y,10,98\n", ["a x 4.5", "b y 10.0"], ""),
    ]) func `commas in ratings are read as in other tables`(text: String, rows: [String], note: String) throws {
        let found = try ratings(text.utf8)
        #expect(found.rows == rows)
        #expect(note.isEmpty ? found.notes.isEmpty : found.notes.contains { $0.contains(note) }, "\(found.notes)")
    }

    @Test func `the separator and the decimal mark of ratings can be set`() throws {
        let found = try ratings("a^x^3,125\n".utf8) { ($0.separator, $0.decimal) = (UInt8(ascii: "^"), .point) }
        #expect(found.rows == ["a x 3125.0"] && found.notes.isEmpty)
    }
}
