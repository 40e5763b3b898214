import Datasets
import Foundation
import Platform
import TestSupport
import Testing

/// Tables as people, spreadsheets and other programs save them.
@Suite struct OrdinaryTableTests {
    let scratch = try! Scratch()

    /// Reads the text in small chunks and as a whole. Checks that the rows are the same, and returns them with the
    /// reader's notes.
    private func read(
        _ text: String, name: String = "data", _ configure: (inout DenseReader.Options) -> Void = { _ in }
    ) throws -> DenseReader.Loaded {
        let path = try scratch.file(name, text)
        var options = DenseReader.Options()
        configure(&options)
        var reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 3)), options: options)
        reader.chunkBytes = 11
        let cut = try reader.read(DataInput(path)).dataset
        let whole = try DenseReader(team: WorkerTeam(placement: .unpinned(workers: 1)), options: options)
            .read(DataInput(path))
        #expect("\(cut.allValues)" == "\(whole.dataset.allValues)" && cut.columns == whole.dataset.columns)
        for (form, input) in try otherForms(of: path, text, options) {
            let other = try DenseReader(team: WorkerTeam(placement: .unpinned(workers: 1)), options: options).read(
                input)
            #expect("\(other.dataset.allValues)" == "\(whole.dataset.allValues)", "\(form): \(text)")
            #expect(other.dataset.columns == whole.dataset.columns && other.notes.count == whole.notes.count, "\(form)")
        }
        return whole
    }

    /// The same table through a pipe, as standard input often is, compressed, and with tabs in place of plain commas.
    private func otherForms(
        of path: String, _ text: String, _ options: DenseReader.Options
    ) throws -> [(name: String, input: DataInput)] {
        let pipe = Pipe()
        // The text must fit into the pipe's buffer, or the write would block.
        try #require(text.utf8.count < 1 << 16)
        try pipe.fileHandleForWriting.write(contentsOf: Data(text.utf8))
        try pipe.fileHandleForWriting.close()
        let end = dup(pipe.fileHandleForReading.fileDescriptor)
        defer { close(end) }
        var forms = [("a pipe", try DataInput("/dev/fd/\(end)"))]
        if Scratch.hasGzip {
            let bytes = try scratch.output(of: "gzip", "-c", path)
            forms.append(("gzip", try DataInput(scratch.file("data.csv.gz", Array(bytes)))))
        }
        // Replacing commas with tabs would change the table if it has decimal commas, quotes or other separators.
        let hasDecimalCommas = text.contains(" ") && !text.contains(", ") && !text.contains("\n,")
        let canUseTabs =
            text.contains(",") && !hasDecimalCommas && !text.contains { "\";\t|:".contains($0) }
            && options.separator == nil
        if canUseTabs && options.decimal == nil {
            forms.append(("tabs", try DataInput(scratch.file("data.tsv", text.replacing(",", with: "\t")))))
        }
        return forms
    }

    private func fault(_ text: String) throws -> InputError? {
        let path = try scratch.file("data.csv", text)
        return #expect(throws: InputError.self) { try dense(path) }
    }

    // MARK: What separates fields

    @Test(arguments: [";", "\t"]) func `dates with commas are one field`(separator: String) throws {
        let text = "May 4, 2023;7;0\nJune 5, 2023;8;1\n".replacing(";", with: separator)
        let data = try read(text).dataset
        #expect(data.columnNames == ["1", "2", "3"])
        #expect(data.allValues == [[19_481, 7, 0], [19_513, 8, 1]])
    }

    @Test(arguments: ["|", ":", "   ", " \t ", ";", ","]) func `anything that splits all rows alike separates fields`(
        separator: String
    ) throws {
        let rows = ["height|width|kind", "1.5|-2|a", "3e-2|4|b", "7|8|a"].map { $0.replacing("|", with: separator) }
        for text in [rows.joined(separator: "\n"), " " + rows.joined(separator: " \n ") + "\n"] {
            let data = try read(text).dataset
            #expect(data.columnNames == ["height", "width", "kind=a", "kind=b"], "\(text.debugDescription)")
            #expect(data.allValues == [[1.5, -2, 1, 0], [0.03, 4, 0, 1], [7, 8, 1, 0]])
        }
    }

    @Test func `a separator that is named wins`() throws {
        let text = "a^b,c\n1^2,5\n3^4,5\n"
        #expect(try read(text) { $0.separator = UInt8(ascii: "^") }.dataset.allValues == [[1, 2.5], [3, 4.5]])
        #expect(try read("1,5 2,5 0\n3,5 4,5 1\n").dataset.allValues == [[1.5, 2.5, 0], [3.5, 4.5, 1]])
    }

    @Test func `a header may stand in a comment, as numpy writes it`() throws {
        let rows = "1.000000000000000000e+00 2.5e+00\n3.0 4.0\n"
        #expect(try read("# height width\n" + rows).dataset.columnNames == ["height", "width"])
        #expect(
            try read("# made by hand, in May 2024\n# height,width\n" + rows).dataset.columnNames == ["height", "width"])
        #expect(try read("# made by a program\n" + rows).dataset.columnNames == ["1", "2"])
        #expect(try read("#id,width\n7,1\n5,2\n", name: "data.csv").dataset.columnNames == ["#id", "width"])
    }

    // MARK: Numbers

    @Test(arguments: ["\t", ";"]) func `decimal commas are numbers, with a note`(separator: String) throws {
        let loaded = try read("1,5;2,5;0\n3,25;-4,5;1\n".replacing(";", with: separator))
        #expect(loaded.dataset.allValues == [[1.5, 2.5, 0], [3.25, -4.5, 1]])
        #expect(loaded.notes.contains { $0.contains("decimal commas") })
    }

    @Test(arguments: [
        (["999", "\"1,036\"", "\"12,345,678\""], [999, 1036, 12_345_678]), (["12.5%", "7%", "0%"], [12.5, 7, 0]),
        (["$215.00", "$1.5", "-$3"], [215, 1.5, -3]), (["20 €", "1 €", "3 €"], [20, 1, 3]),
        (["(3.2)", "4", "5"], [-3.2, 4, 5]),
        (["\u{2212}3.2", "4", "5"], [-3.2, 4, 5]), (["1.2D+01", "3.5d-1", "2"], [12, 0.35, 2]),
        (["1 036.5", "2'500", "7"], [1036.5, 2500, 7]),
        (["1\u{A0}036", "1\u{202F}000\u{202F}000", "7"], [1036, 1e6, 7]),
        (["\"1,23,456\"", "5", "6"], [123_456, 5, 6]), (["\u{FF11}\u{FF0E}\u{FF15}", "5", "6"], [1.5, 5, 6]),
        (["1.5E+00", "2.5", "+6"], [1.5, 2.5, 6]), (["EUR 3", "EUR 4.5", "EUR 1"], [3, 4.5, 1]),
        (["5 kr", "6 kr", "7 kr"], [5, 6, 7]), (["R$ 5", "R$ 6", "R$ 7"], [5, 6, 7]),
        (["$5", "$ -", "$7"], [5, 0, 7]),
    ]) func `numbers are numbers however they are written`(fields: [String], values: [Double]) throws {
        let text = "x,n,y\n" + fields.map { "a,\($0),1\n" }.joined()
        let loaded = try read(text, name: "data.csv")
        #expect(loaded.dataset.columnNames == ["x=a", "n", "y"])
        #expect(loaded.dataset.allValues.map { $0[1] } == values)
        // The same holds if the column is the target.
        let labelled = try dense(scratch.file("data.csv", text)) { $0.label = "n" }
        #expect(labelled.classNames == nil && labelled.allLabels == values.map { Float($0) })
        let test = try read("y,n,x\n1,\(fields[1]),a\n", name: "data.csv") { $0.like = loaded.dataset.columns }
        #expect(test.dataset.allValues == [[1, values[1], 1]])
    }

    @Test func `points between thousands are told by commas elsewhere`() throws {
        for (text, values) in [
            ("a;b\n135.001;80,5\n7;1\n", [[135_001, 80.5], [7, 1]]),
            ("a\tb\n1.234,5\t2\n1,5\t3\n", [[1234.5, 2], [1.5, 3]]),
            ("a;b\n1,036;2.5\n2;3\n", [[1036, 2.5], [2, 3]]),
        ] {
            #expect(try read(text).dataset.allValues == values, "\(text)")
        }
        // The first lines do not show what the point means, but a later line does.
        let late = "a;b\n" + String(repeating: "1.234;7\n", count: 1_200) + "1.234;7,5\n"
        #expect(try dense(scratch.file("data", late)).values(ofRow: 0) == [1234, 7])
    }

    @Test func `a number that may be two is refused with a remedy for each`() throws {
        let text = "a;b\n1,036;2\n2,500;3\n"
        let error = try fault(text)
        #expect(error?.place.hasSuffix(":2") == true && error?.found.contains("may be 1036 or 1.036") == true)
        #expect(error?.expected == "--decimal . for 1036, or --decimal , for 1.036")
        for (decimal, value) in [(DecimalMark.point, 1036), (.comma, 1.036)] {
            #expect(try read(text) { $0.decimal = decimal }.dataset.values(ofRow: 0) == [value, 2])
        }
    }

    @Test(arguments: [["12%", "0.5", "0.25", "0.5"], ["$5", "€5", "$6", "$7"], ["5", "about 6", "7", "8"]])
    func `one field in another unit is refused by column and value`(fields: [String]) throws {
        let odd = fields.first { $0.hasPrefix("12%") || $0.hasPrefix("€") || $0.hasPrefix("about") }!
        let error = try fault("a,n\n" + fields.map { "1,\($0)\n" }.joined())
        #expect(error?.place.hasSuffix(":\(fields.firstIndex(of: odd)! + 2)") == true)
        #expect(error?.found.contains("in column \"n\"") == true, "\(error?.found ?? "")")
    }

    @Test func `a column with two units names both`() throws {
        let error = try fault("a,n\n1,12%\n1,7%\n1,9%\n1,8%\n1,0.5\n")
        #expect(error?.found == "\"0.5\" in column \"n\", which also has \"12%\"")
        #expect(error?.expected.hasPrefix("one unit") == true)
    }

    @Test func `categories that only look alike are reported`() throws {
        let loaded = try read("town,kind,n\nOslo,a,1\noslo,b,2\nOSLO,a,3\nBergen,b.,4\n")
        #expect(loaded.dataset.columnNames.count == 8)
        let notes = loaded.notes.filter { $0.contains("different categories") }
        #expect(notes.count == 2 && notes[0].contains("column \"town\"") && notes[0].contains("1 more such pair"))
        #expect(notes.last?.contains("\"b\" and \"b.\"") == true)
        #expect(try read("town,n\nOslo,1\nBergen,2\nNew York,3\nNewYork,3\n").notes.isEmpty)
    }

    @Test func `a table of ratings without labels leads to --factors`() throws {
        let path = try scratch.file("data.csv", "userId,movieId,rating\n1,2,3.5\n2,1,4\n")
        let error = #expect(throws: InputError.self) { try dense(path).measured() }
        #expect(error?.expected.contains("--factors") == true)
        let other = #expect(throws: InputError.self) { try dense(scratch.file("b.csv", "a,b\n1,2\n")).measured() }
        #expect(other?.expected.contains("--factors") == false)
    }

    // MARK: Lines that are no rows

    @Test(arguments: [
        "n,m,k\n1,2,x\n3,4,y\n,,\n,,\n", "n,m,k\n1,2,x\n   \n3,4,y\n \t \n", "n,m,k\n,,\n1,2,x\n , ,\n3,4,y\n\n\n",
        "|1x3 Cross validator\nn,m,k\n1,2,x\n3,4,y\n", "Report of May\n\nn,m,k\n1,2,x\n3,4,y\n",
        "Report of May,,\n,,\nn,m,k\n1,2,x\n3,4,y\n", "# Exported: 2016-05-23\n# Source: here\nn,m,k\n1,2,x\n3,4,y\n",
        "Sizes,,\nn,m,k\n1,2,x\n3,4,y\n", "n,m,k\n[kg],m,\n1,2,x\n3,4,y\n", "n,m,k,\n1,2,x,\n3,4,y,\n",
        "N ,M ,K \n1,2,x\n3,4,y\n", "n,m,k\n1,2,x\n3,4,y\nTotal,6,\n",
        "\"n\",\"m\",\"k\"\n\"1\",\"2\",\"x\"\n\"3\",\"4\",\"y\"\n",
        "n, m, k\n1, 2, x\n3, 4, y\n", "Sales,May 2023\nn,m,k\n1,2,x\n3,4,y\n", "My data\nn m k\n1 2 x\n3 4 y\n",
        "Report,,\nExported,2023,\nn,m,k\n1,2,x\n3,4,y\n",
    ]) func `what is no row is left out`(text: String) throws {
        let data = try read(text, name: "data.csv").dataset
        #expect(data.columnNames.map { $0.lowercased() } == ["n", "m", "k=x", "k=y"])
        #expect(data.allValues == [[1, 2, 1, 0], [3, 4, 0, 1]])
        let train = try read("k,m,n\nx,1,1\ny,2,2\n").dataset
        let test = try read(text, name: "data.csv") { $0.like = train.columns }.dataset
        #expect(test.allValues == [[1, 0, 2, 1], [0, 1, 4, 3]])
    }

    @Test func `titles are said, and a table without names keeps its first row`() throws {
        #expect(
            try read("|1x3 Cross validator\n25, Private, 1\n38, Private, 2\n").notes.first?.hasPrefix(
                "line 1 is left out") == true)
        #expect(try read("25, Private, 1\n38, State, 2\n").dataset.rowCount == 2)
        #expect(try read("name,age,town\nAnna,,\nBob,3,X\n").dataset.rowCount == 2)
    }

    // MARK: Row numbers, and names of columns

    @Test(arguments: [
        (",n,k\n", "%,", 0), ("\"\",\"n\",\"k\"\n", "\"%\",", 1), ("Id,n,k\n", "%,", 1), ("n,k\n", "\"%\",", 1),
        ("", "%,", 1), (",n,k\n", "%,", 500),
    ]) func `a column that counts the rows is left out`(header: String, start: String, first: Int) throws {
        let rows = (0..<20).map { start.replacing("%", with: "\($0 + first)") + "\($0 * $0 % 7),\($0 / 10)\n" }.joined()
        let loaded = try read(header + rows, name: "data.csv")
        #expect(loaded.dataset.columnCount == 2 && loaded.dataset.values(ofRow: 12) == [4, 1])
        #expect(loaded.notes.contains { $0.contains("counts the rows") })
        // A model that was trained with this column still reads it.
        let old = [
            DenseColumn(name: header.isEmpty || !header.hasPrefix("Id") ? "1" : "Id"), loaded.dataset.columns[0],
        ]
        #expect(
            try read(header + rows, name: "data.csv") { $0.like = old }.dataset.values(ofRow: 3) == [
                Double(3 + first), 2,
            ])
    }

    @Test func `a column that counts something else stays`() throws {
        let hours = "hour,n\n" + (0..<20).map { "\($0),\($0 * $0 % 7)\n" }.joined()
        #expect(try read(hours).dataset.columnNames == ["hour", "n"])
        let gaps = "id,n\n" + (0..<20).map { "\($0 == 19 ? 20 : $0),\($0 * $0 % 7)\n" }.joined()
        #expect(try read(gaps).dataset.columnNames == ["id", "n"])
    }

    @Test func `rows without the names of the training rows are taken in their order`() throws {
        let train = try read("town,label,n\nX,0,1\nY,1,2\n") { $0.label = "label" }.dataset
        #expect(train.fileColumns == ["town", "label", "n"])
        let test = try read("Y,1,5\nX,0,6\n") {
            $0.like = train.columns
            $0.likeColumns = train.fileColumns
            $0.defaultLabel = train.labelName
        }
        #expect(test.dataset.allValues == [[0, 1, 5], [1, 0, 6]] && test.dataset.allLabels == [1, 0])
        #expect(test.notes.contains { $0.contains("in the order") })
        let unlabelled = try read("Y,5\nX,6\n") { ($0.like, $0.defaultLabel) = (train.columns, "label") }.dataset
        #expect(unlabelled.allValues == [[0, 1, 5], [1, 0, 6]] && unlabelled.labelName == nil)
    }

    @Test func `categories that were not learned from are counted`() throws {
        let train = try read("town,n\nX,1\nY,2\n").dataset
        let test = try read("town,n\nX,1\nZ,2\nW,2\nZ,3\n") { $0.like = train.columns }
        #expect(test.dataset.allValues == [[1, 0, 1], [0, 0, 2], [0, 0, 2], [0, 0, 3]])
        #expect(test.notes.count == 1 && test.notes[0].hasPrefix("column \"town\": 3 rows have texts"))
    }

    @Test(arguments: [
        ("Glass,,\nRI,Na,Mg\n1,2,3\n4,5,6\n", "RI Na Mg", 2, "is a title"),
        ("milk,tea,y\nmilk,,no\n,tea,no\n", "milk=milk tea=tea y=no", 2, ""),
        ("k,n\nCAD-,1\nCAD-,2\n", "k=CAD- n", 2, ""),
        ("Report,\nx,y\n5,0\n3,1\n", "x y", 2, "is a title"),
        ("Report,,\na,b,c\nu,v,p\nu,v,p\n", "a=u b=v c=p", 2, "is a title"),
        (",0,1\n0,5.5,0\n1,3.5,1\n", "Unnamed: 0 0 1", 2, "pandas"),
        ("0,1,2\n5.5,2,1\n3.5,1,0\n", "1 2 3", 3, "--header yes"),
        ("p,x\ne,x\np,b\n", "1=e 1=p 2=b 2=x", 3, "values recur"),
        ("op,x\nsum,2\nmax,1\nsum,3\n", "op=max op=sum x", 3, ""),
        ("a;y\n999;0\n1.036;1\n", "a y", 2, "1.036 is read with a decimal point"),
        ("m,y\n5kg,0\n6kg,1\n7kg,1\n", "m=5kg m=6kg m=7kg y", 3, "quantities"),
        ("t;x\n2023-05-04 10:00;5\n2023-05-04 10:00;6\n", "t x", 2, ""),
    ]) func `doubtful tables keep their rows and columns, and a note says how they were read`(
        text: String, columns: String, rows: Int, note: String
    ) throws {
        let loaded = try read(text)
        #expect(loaded.dataset.columnNames.joined(separator: " ") == columns && loaded.dataset.rowCount == rows)
        #expect(note.isEmpty ? loaded.notes.isEmpty : loaded.notes.contains { $0.contains(note) }, "\(loaded.notes)")
    }

    @Test func `a shuffled index and a counting id are left out`() throws {
        for (name, factor) in [("", 7), ("PassengerId", 1)] {
            let text = "\(name),n,k\n" + (0..<20).map { "\($0 * factor % 23),\($0 % 3),1\n" }.joined()
            #expect(try read(text).dataset.columnNames == ["n", "k"])
        }
    }

    @Test func `blanks after a doubled quote stay in their field`() throws {
        let data = try read("k n\n\"a\"\"b c\" 1\nd 2\n", name: "data.csv") { $0.separator = UInt8(ascii: " ") }.dataset
        #expect(data.columnNames == ["k=a\"b c", "k=d", "n"])
    }
}
