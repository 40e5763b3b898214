import Foundation
import Testing

/// `relaxed data convert` and `data generate`.
@Suite struct DataConvertTests {
    let workspace: Workspace

    init() throws { workspace = try Workspace() }

    private func expectDone(_ line: String) throws {
        let outcome = try workspace.relaxed(line)
        #expect(outcome.code == 0, "\(line): \(outcome.errors)")
    }

    @Test(arguments: [
        ("data convert in.libsvm out", ".gz", "gzip"), ("data generate sparse --rows 3 --out out", ".zst", "zstd"),
        ("train in.libsvm --algorithm sgd --epochs 1 --step-size 0.1,0.2 --json out", ".xz", "xz"),
        ("report run.json --out out.html", ".bz2", "bzip2"),
    ]) func `an output that is named as compressed gets one note`(line: String, end: String, program: String) throws {
        try workspace.write("in.libsvm", "1 1:1\n-1 2:1\n")
        try expectDone("train in.libsvm --algorithm sgd --epochs 1 --step-size 0.1 --json run.json")
        let outcome = try workspace.relaxed(line + end)
        let note = "will not be compressed; remove \(end) from its name, and then run \(program) on it"
        #expect(outcome.code == 0 && outcome.errors.ranges(of: note).count == 1)
        #expect(try !workspace.relaxed(line).errors.contains("compressed"))
    }

    @Test func `rows come back as they were from the other format`() throws {
        let rows = "1 1:0.5 3:-2\n-1 2:1e-08\n1\n-1 1:3 2:0.1 3:7\n"
        try workspace.write("rows", rows)
        try expectDone("data convert rows rows.csv")
        #expect(try workspace.text("rows.csv") == "label,f1,f2,f3\n1,0.5,0,-2\n-1,0,1e-08,0\n1,0,0,0\n-1,3,0.1,7\n")
        try expectDone("data convert rows.csv back --label label")
        #expect(try workspace.text("back") == rows)
        try expectDone("data convert rows same --to libsvm")
        #expect(try workspace.text("same") == rows)
    }

    @Test func `texts become what training makes of them`() throws {
        try workspace.write("houses.csv", "size,near,price\n10,\"sea, north\",3.5\n20,hill,1\n15,hill,2\n")
        try expectDone("data convert houses.csv plain.csv --label price")
        let lines = try workspace.text("plain.csv").split(separator: "\n")
        #expect(lines.count == 4 && lines[0].hasPrefix("label,size,") && lines[0].contains("sea, north"))
        #expect(lines[1].hasPrefix("3.5,10,") && lines[1].hasSuffix(",0,1") || lines[1].hasSuffix(",1,0"))
    }

    @Test func `rows without labels are not converted without a word`() throws {
        try workspace.write("plain.csv", "size,price\n10,3.5\n20,1\n")
        let outcome = try workspace.relaxed("data convert plain.csv rows")
        #expect(outcome.code == 0 && outcome.errors.contains("--label"))
        #expect(try workspace.text("rows") == "0 1:10 2:3.5\n0 1:20 2:1\n")
    }

    @Test func `another file is numbered like the first one, or the numbers are printed`() throws {
        try workspace.write("train.csv", "kind,size,animal\nb,1,cat\na,2,dog\nb,3,cow\na,4,dog\n")
        try workspace.write("test.csv", "kind,size,animal\na,5,dog\na,6,cat\n")
        let alone = try workspace.relaxed("data convert train.csv train --label animal")
        #expect(
            alone.code == 0 && alone.errors.contains("0 = cat") && alone.errors.contains("--like"), "\(alone.errors)")
        try expectDone("data convert test.csv test --label animal --like train.csv")
        let train = try workspace.text("train").split(separator: "\n").map { $0.split(separator: " ") }
        let test = try workspace.text("test").split(separator: "\n").map { $0.split(separator: " ") }
        // Test rows 0 and 1 have the same animals as training rows 1 and 0. Test row 0 has the same kind as training
        // row 1.
        #expect(test[0][0] == train[1][0] && test[1][0] == train[0][0] && test[0][1] == train[1][1])
    }

    @Test func `features keep the numbers of the file, and texts with line ends stay one field`() throws {
        try workspace.write("rows", "1 1:1 4:1\n-1 1:1\n")
        for (option, features) in [("", "[1,4]"), (" --zero-based", "[1,4]")] {
            let outcome = try workspace.relaxed("data info rows --json -" + option)
            let indices = outcome.output.matches(of: #/"index" : (\d+)/#).map { String($0.1) }
            #expect("[\(indices.joined(separator: ","))]" == features, "\(outcome.output)")
            #expect(outcome.output.contains("\"features\" : \(option.isEmpty ? 4 : 5)"))
        }
        try workspace.write("lines.csv", "kind,size\r\n\"a\r\nb\",1\r\nc,2\r\n\"a\r\nb\",3\r\nc,4\r\n")
        try expectDone("data convert lines.csv same.csv --label kind")
        #expect(try workspace.text("same.csv") == "label,size\n\"a\r\nb\",1\nc,2\n\"a\r\nb\",3\nc,4\n")
        let refused = try workspace.relaxed("data generate quadratic --varsigma 2 --sigma 1 --workers 4 --out rows")
        let least = try #require(refused.errors.firstMatch(of: #/at least ([0-9.]+)/#)).1
        try expectDone("data generate quadratic --varsigma 2 --sigma \(least) --workers 4 --out rows")
    }

    @Test func `separators at the ends of rows, and blanks in numbers, shift no column`() throws {
        for (text, expected) in [
            ("x,y,z\n1,2,3,\n4,5,6,\n", "label,x,z\n2,1,3\n5,4,6\n"),
            ("x;y;z\n1;2;3;\n4;5;6;\n", "label,x,z\n2,1,3\n5,4,6\n"),
            ("x,y\n1 234,5\n2 345,6\n", "label,x\n5,1234\n6,2345\n"),
        ] {
            try workspace.write("rows.csv", text)
            try expectDone("data convert rows.csv same.csv --label y")
            #expect(try workspace.text("same.csv") == expected)
        }
        try workspace.write("units.csv", "x,y\n12%,1\n0.5,0\n7%,1\n")
        let mixed = try workspace.relaxed("data convert units.csv same.csv --label y")
        #expect(mixed.code == 2 && mixed.errors.contains("one unit"), "\(mixed.errors)")
    }

    @Test func `a file that is read for its labels or columns is not overwritten`() throws {
        try workspace.write("train.csv", "size,animal\n1,cat\n2,dog\n")
        try workspace.write("rows.libsvm", "1 1:1\n")
        for (line, found) in [
            ("data convert train.csv train.csv --label animal", "DATA"),
            ("data convert rows.libsvm train.csv --like train.csv", "the file of an input"),
            ("data convert train.csv out --label animal --like rows.libsvm", "libsvm data"),
            ("data convert rows.libsvm out --like train.csv", "sparse rows"),
        ] {
            let refused = try workspace.relaxed(line)
            #expect(refused.code == 2 && refused.errorLines.count == 1, "\(line): \(refused.errors)")
            #expect(refused.errors.contains(found), "\(line): \(refused.errors)")
        }
        #expect(try workspace.text("train.csv") == "size,animal\n1,cat\n2,dog\n")
        try workspace.write("new.csv", "size\n7\n")
        try expectDone("data convert new.csv new --label animal --like train.csv")
        #expect(try workspace.text("new") == "0 1:7\n")
    }

    @Test func `missing values stay missing in CSV`() throws {
        try workspace.write("gaps.csv", "size,price\n10,3.5\n,1\n")
        try expectDone("data convert gaps.csv same.csv --label price")
        #expect(try workspace.text("same.csv") == "label,size\n3.5,10\n1,nan\n")
    }

    @Test func `workers who have consecutive rows of a quadratic differ by its varsigma`() throws {
        #expect(
            try workspace.relaxed("data generate quadratic --varsigma 2 --sigma 16 --workers 4 --rows 512 --out rows")
                .code == 0)
        let outcome = try workspace.relaxed(
            "train rows --objective squared --no-intercept --workers 4 --algorithm gradient-aggregation --epochs 1 "
                + "--clock virtual --compute 1ms --partition consecutive --details")
        #expect(outcome.output.contains("varsigma^2 4.00 at x_0"), "\(outcome.output)")
    }

    @Test func `a quadratic at the ends of its ranges has finite rows`() throws {
        try expectDone(
            "data generate quadratic --lipschitz 1e-15 --sigma 1e15 --varsigma 1e12 --gap 1 --parameters 2 --workers 2 --rows 8 --out rows"
        )
        // This command refuses values that are not finite.
        try expectDone("data info rows")
    }

    @Test func `made-up rows can be learnt from`() throws {
        struct Run: Decodable {
            struct Point: Decodable { let loss: Double }
            let points: [Point]
        }
        func losses(_ line: String) throws -> [Double] {
            try expectDone(line + " --quiet --json run.json")
            return try decode(Run.self, workspace.text("run.json")).points.map(\.loss)
        }
        try expectDone("data generate sparse --rows 2000 --features 500 --nonzeros 20 --out sparse")
        try expectDone("data generate sparse --rows 500 --features 500 --nonzeros 20 --seed 2 --out held-out")
        let sparse = try losses("train sparse --test held-out --algorithm sgd --epochs 5")
        #expect(sparse.last! < 0.9 * sparse[0])
        try expectDone(
            "data generate ratings --users 40 --items 30 --ratings 900 --factors 1 --noise 0.01 --out ratings.csv")
        let ratings = try losses("train ratings.csv --format ratings --algorithm sgd --factors 2 --epochs 30")
        #expect(ratings.last! < 0.5 * ratings[0])
    }

    @Test func `what cannot be converted is refused in one line`() throws {
        try workspace.write("rows", "1 1:0.5\n-1 2:1\n")
        try workspace.write("wide", "1 200000:0.5\n")
        try workspace.write("gaps.csv", "size,near,price\n10,sea,3.5\n20,,1\n15,hill,2\n")
        for (words, fragments) in [
            ("convert rows rows", ["another file"]), ("convert wide wide.csv", ["200000 features"]),
            ("convert rows out --to cvs", ["--to", "csv"]), ("convert nosuch out", ["nosuch"]),
            ("generate sparse --nonzeros 0", ["--nonzeros"]), ("generate ratings --noise -1", ["--noise"]),
            ("convert gaps.csv out --label price", ["gaps.csv: found no value in row 2 of column near", "--to csv"]),
            ("generate ratings --noise 1e38", ["--noise", "0 to 1000000"]),
            ("generate ratings --users 1000000000 --factors 1000000000", ["1000000000 factors", "MiB of memory"]),
            ("generate quadratic --lipschitz 1e-300", ["--lipschitz", "1e-15 to 1e15"]),
            ("generate quadratic --gap 1e308", ["--gap", "0 to 1e15"]),
            ("generate quadratic --parameters 100000 --workers 100000", ["--parameters", "at most 500"]),
        ] {
            try expectRefusal("data \(words)", in: workspace, fragments)
        }
    }
}
