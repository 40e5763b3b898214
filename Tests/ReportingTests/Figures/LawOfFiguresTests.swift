import Foundation
import Platform
import Testing

@testable import Reporting

/// Every figure can be printed. `Tests/Checks/Printing/run` checks the drawings themselves.
@Suite struct LawOfFiguresTests {
    /// A record of collectives and codecs, whose times begin at `seconds`.
    private func benchmark(contestants: Int, sizes: [Int], seconds: Double) throws -> ReportFigures {
        var rows: [String] = []
        for k in 1...contestants {
            for bytes in sizes {
                let time = seconds * (1 + Double(k) / 50) * Double(bytes / sizes[0])
                for workers in [2, 4] {
                    rows += [1e9, 1e10].map { rate in
                        """
                        {"algorithm": "collective-with-a-long-name-\(k)", "workers": \(workers), "bytes": \(bytes), "rho": 0.5,
                         "bitsPerSecond": \(rate), "relativeTime": \(k), "seconds": {"p50Seconds": \(time * 1e9 / rate)},
                         "secondsToTenth": \(4 * time)}
                        """
                    }
                }
                rows.append(
                    """
                    {"codec": "family-\(k):bits=4", "bytes": \(bytes), "encodedBytes": \(Double(bytes) / Double(k + 1)),
                     "relativeSquaredError": \(1 / Double(k + 1)), "encodeBytesPerSecond": \(k)e9,
                     "decodeBytesPerSecond": \(k)e9, "breakEvenBytesPerSecond": \(k)e8}
                    """)
            }
        }
        let text = "{\"schema\": 1, \"rows\": [\(rows.joined(separator: ","))]}"
        return try ReportFigures([StoredRecord(Array(text.utf8), name: "record")])
    }

    @Test(arguments: [1, 2, 7, 25], [[4_096], [64, 4_096, 1 << 20]])
    func `axes have readable numbers, and the key leaves room for the plot`(contestants: Int, sizes: [Int]) throws {
        let runs = try figures((1...contestants).map { record("algorithm-\($0)") })
        let benches = try [3e-8, 2.1e-3, 40].flatMap {
            try benchmark(contestants: contestants, sizes: sizes, seconds: $0).all
        }
        #expect(Set(benches.map(\.name)).count == 8)
        for figure in benches + runs.all {
            let shown = figure.withoutCaption
            let paper = try PaperLayout(shown, size: FigureSize(width: 3.3))
            let layout: any SheetLayout = DotChart(shown, width: paper.width) ?? paper
            #expect(layout is DotChart || 4 * paper.key.height <= paper.height + 1, "\(figure.name)")
            let script = layout.script(.of(.light))
            for (axis, letter) in [(shown.x, "x"), (shown.y, "y")]
            where axis.scale == .logarithmic && shown.panels.isEmpty {
                if layout is DotChart && letter == "y" { continue }
                let labels =
                    script.split(separator: "\n").last { $0.hasPrefix("set \(letter)tics") && $0.contains("(") } ?? ""
                #expect(labels.contains(", ") && !labels.contains(/'[\d.]+e-0\d'/), "\(figure.name): \(labels)")
            }
        }
    }

    @Test func `round numbers enclose any range`() {
        for low in [3e-9, 1e-4, 0.0021, 1, 640] {
            for factor in [1, 1.3, 10, 45, 1e9] {
                let numbers = Figure.Axis.roundNumbers(from: low, to: low * factor, marks: 3)
                #expect(
                    (2...4).contains(numbers.count) && numbers[0] <= 1.001 * low
                        && numbers.last! >= 0.999 * low * factor)
            }
        }
        #expect([1e-5, 0.002, 100].map(Figure.Axis("seconds", .logarithmic).name) == ["10 us", "2 ms", "100 s"])
    }

    @Test func `grey curves keep their names and values in the table`() throws {
        let figure = try benchmark(contestants: 25, sizes: [4_096], seconds: 1).figure(named: "bench-network", at: "")
        #expect(figure.withoutCaption.keyCurves.map(\.label) == ["others", "collective-with-a-long-name-1"])
        #expect(figure.csv.contains("collective-with-a-long-name-25,1,1.5,"))
    }

    @Test(arguments: ["hogwild", "gradient-aggregation"]) func `the table of a study stays in one piece`(name: String) {
        let rows = [
            [name, "1", "1.00x", "1.00x", "best single worker"],
            [
                "Hogwild with replicas, hidden 8", "128", "0.55x ± 0.04", "1.02x ± 0.07",
                "1.39x ± 0.09 sooner, undecided",
            ],
        ]
        let head = ["algorithm", "N", "rows per second", "rows needed", "time to target"]
        let latex = PaperTable(head: head, rows: rows, caption: "").latex
        #expect(latex.ranges(of: "\\begin{tabular}").count == 1 && latex.contains(#"sooner,\\undecided"#))
    }

    @Test func `a wide and long table is divided, and loses no cell`() {
        let rows = (0..<60).map { row in (0..<13).map { "cell-\(row)-\($0)." } }
        let latex = PaperTable(head: (0..<13).map { "head \($0)" }, rows: rows, caption: "").latex
        #expect(rows.joined().allSatisfy(latex.contains))
        #expect(latex.split(separator: "\n").allSatisfy { $0.replacing(" & ", with: "  ").count <= 88 })
        #expect(latex.split(separator: "\\begin{table*}").allSatisfy { $0.count(where: \.isNewline) <= 55 })
    }
}
