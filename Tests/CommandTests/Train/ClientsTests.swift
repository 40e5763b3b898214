import Foundation
import Testing

/// `--partition by:COLUMN` and other workers of unequal size.
@Suite struct ClientsTests {
    let workspace: Workspace
    private let table = "train sites.csv --label y --ignore site --objective squared --clock virtual --compute 1ms"

    /// y = x at the site with 170 rows, and y = -x at the three sites with 30 rows in all. The best slope for all rows
    /// is 0.7, with an R2 of 0.49. If each site counts the same, the slope is -0.5 and R2 is negative.
    init() throws {
        workspace = try Workspace()
        let rows = [170, 20, 8, 2].enumerated().flatMap { site, count in
            (0..<count).map { (site: site, x: $0 % 2 * 2 - 1, y: ($0 % 2 * 2 - 1) * (site == 0 ? 1 : -1)) }
        }
        let names = ["north", "east", "west", ""]
        try workspace.write("sites.csv", "site,x,y\n" + rows.map { "\(names[$0.site]),\($0.x),\($0.y)\n" }.joined())
        try workspace.write("sites", rows.map { "\($0.y) 1:\($0.x) \($0.site + 2):1\n" }.joined())
    }

    @Test func `the record and the details name each worker's value and rows`() throws {
        let run = try workspace.runs("\(table) --partition by:site --epochs 1")[0]
        #expect(run["settings.workers"] == 4 && run.text("partition.name") == "by:site")
        #expect(run["partition.rows"] == [20, 170, 8, 2])
        #expect(run["partition.values", as: [Any].self]?.map { $0 as? String } == ["east", "north", "west", nil])
        let outcome = try workspace.relaxed("\(table) --partition by:site --epochs 1 --details")
        #expect(outcome.output.contains("     1   170  north\n     2     8  west\n     3     2  (missing)\n"))
        #expect(outcome.errors.contains("without a value in column \"site\" go to worker 3"))
    }

    @Test func `of many workers, the details show the largest and the smallest`() throws {
        try workspace.write("many.csv", "id,x,y\n" + (0..<300).map { "u\($0 % 299),\($0 % 7),\($0 % 2)\n" }.joined())
        let outcome = try workspace.relaxed(
            "train many.csv --label y --ignore id --partition by:id --algorithm local-sgd --clock virtual --epochs 1 --details"
        )
        let end = try #require(outcome.output.components(separatedBy: "by:id\n").last)
        let lines = end.components(separatedBy: "\n\n")[0].split(separator: "\n")
        #expect(lines.count == 27 && lines[1] == "     0     2  u0" && lines[26].contains("of 299 workers"))
    }

    @Test(arguments: ["logistic", "softmax", "squared"])
    func `sparse rows are grouped by a range of features`(loss: String) throws {
        let run = try workspace.runs("train sites --objective \(loss) --partition by:2-5 --clock virtual --epochs 1")[0]
        #expect(run["partition.rows"] == [170, 20, 8, 2] && run["partition.values"] == ["2", "3", "4", "5"])
    }

    @Test func `arrays are grouped by a file or by a column`() throws {
        func idx(_ shape: [UInt8], _ values: [UInt8]) -> [UInt8] {
            [0, 0, 8, UInt8(shape.count)] + shape.flatMap { [0, 0, 0, $0] } + values
        }
        try workspace.write("x", idx([4, 2], [1, 5, 2, 5, 3, 5, 4, 6]))
        try workspace.write("y", idx([4], [0, 1, 0, 1]))
        try workspace.write("who", idx([4], [9, 3, 9, 9]))
        try workspace.write("short", idx([3], [9, 3, 9]))
        let train = "train x --label y --clock virtual --epochs 1 --partition"
        let (file, column) = try (workspace.runs("\(train) by:who")[0], workspace.runs("\(train) by:2")[0])
        #expect(file["partition.rows"] == [1, 3] && file["partition.values"] == ["3", "9"])
        #expect(column["partition.rows"] == [3, 1] && column["partition.values"] == ["5", "6"])
        try expectRefusal("\(train) by:short", in: workspace, ["short", "4 rows"])
        try expectRefusal("\(train) by:3", in: workspace, ["--partition", "1 to 2"])
        try expectRefusal("\(train) by:who --model-out who", in: workspace, ["who"])
    }

    @Test func `each run of a sweep has the workers of its column`() throws {
        let runs = try workspace.runs("\(table) --hold-out 5 --epochs 1 --sweep partition=by:site,by:y")
        #expect(runs.map { $0["partition.rows"] } == [[16, 136, 7, 1], [80, 80]])
        let counts = try workspace.runs("staleness" + table.dropFirst(5) + " --partition by:site --epochs 1")
        #expect(counts.map { $0["settings.workers"] } == [4, 4])
    }

    @Test(arguments: ["gradient-aggregation", "asgd", "saga", "local-sgd", "diloco", "dsgd", "d2", "ad-psgd"])
    func `with the default step size, workers count by their rows`(algorithm: String) throws {
        let run = try workspace.runs(
            "\(table) --partition by:site --algorithm \(algorithm) --batch-size 4 --epochs 12")[0]
        #expect(run.text("status") == "completed" && run.lastPoint["r2"] as? Double ?? 0 > 0.25)
    }

    @Test(arguments: [
        "gradient-aggregation --optimizer adam", "model-aggregation --optimizer adam", "dsgd --optimizer adam",
        "gradient-tracking --optimizer adam", "local-sgd --optimizer adam", "gradient-aggregation --aggregate median",
        "local-sgd --aggregate median", "local-sgd --aggregate mean",
    ])
    func `a note says exactly when each worker counts the same`(options: String) throws {
        let outcome = try workspace.relaxed(
            "\(table) --partition by:site --batch-size 4 --epochs 12 --step-size 0.02 --json - --algorithm \(options)")
        let r2 = try #require(StoredRun.all(in: outcome.output)[0].lastPoint["r2"] as? Double)
        #expect(outcome.errors.contains("each worker counts the same") ? r2 < -0.5 : r2 > 0.4, "\(r2)")
    }

    @Test func `a note says that easgd loses the weights with a large step size`() throws {
        let outcome = try workspace.relaxed(
            "\(table) --partition by:site --algorithm easgd --batch-size 4 --epochs 12 --step-size auto --json -")
        let r2 = try #require(StoredRun.all(in: outcome.output)[0].lastPoint["r2"] as? Double)
        #expect(r2 < 0.25 && outcome.errors.contains("in easgd each worker counts the same"))
    }

    @Test func `column: says when it mixes values`() throws {
        let train = "train sites --clock virtual --epochs 1 --partition"
        #expect(
            try workspace.relaxed("\(train) column:2-5 --workers 5").errors
                .contains("mixes values on 1 of 5 workers and splits 1 of 4 values between workers; by:2-5 gives"))
        #expect(try !workspace.relaxed("\(train) column:1 --workers 2").errors.contains("column:"))
    }

    @Test func `dirichlet leaves the sizes unequal only on request`() throws {
        let runs = try workspace.runs(
            "train sites --clock virtual --epochs 1 --workers 4 --sweep partition=dirichlet:0.1,dirichlet:0.1,sizes=unequal"
        )
        #expect(runs[0]["partition.rows"] == [50, 50, 50, 50])
        #expect(runs[1].text("partition.name") == "dirichlet:0.1,sizes=unequal")
        #expect(runs[1]["partition.rows", as: [Int].self]?.max() ?? 0 > 60)
    }

    @Test func `what cannot work is refused`() throws {
        try workspace.write("ratings.csv", "user,item,rating\na,b,1\nc,d,2\n")
        for (line, fragments) in [
            ("\(table) --partition by:site --workers 3", ["--workers", "found 3, expected 4", "\"site\""]),
            ("\(table) --partition by:place", ["--partition", "site, x, y"]),
            ("\(table) --partition by:site --step-size theory", ["--partition", "theorems"]),
            ("theory sites --partition dirichlet:1,sizes=unequal", ["--partition", "theorems"]),
            ("train sites --partition by:2-5 --algorithm hogwild", ["--partition", "hogwild"]),
            ("train sites --partition by:site", ["--partition", "a feature from 1 to 5"]),
            ("train ratings.csv --factors 2 --partition by:user", ["--partition"]),
        ] {
            try expectRefusal(line, in: workspace, fragments)
        }
    }
}
