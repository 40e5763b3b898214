import Datasets
import Kernels
import Platform
import Testing

@Suite struct RowPartitionsTests {
    private func made(
        _ text: String, _ values: [Float], workers: Int, seed: UInt64 = 1
    ) throws -> [[Int]] {
        let partitions = try RowPartitions(
            Partitioning(parsing: text), rowCount: values.count, values: values, workers: workers, seed: seed,
            name: "rows")
        #expect(partitions.counts == (0..<workers).map { partitions.rows(of: $0).count })
        return (0..<workers).map { worker in partitions.rows(of: worker).map { Int($0) } }
    }

    /// Labels of four classes of unequal sizes, in mixed order.
    private func classes(_ rows: Int) -> [Float] { (0..<rows).map { Float([0, 1, 3, 2, 0, 0, 1, 0][$0 * 7 % 8]) } }

    @Test(arguments: ["iid", "consecutive", "sorted", "dirichlet:0.01", "dirichlet:1", "dirichlet:1000", "column:x"])
    func `every row is with one worker, and each has some`(text: String) throws {
        for workers in [1, 2, 3, 7, 40] {
            for rows in [40, 41, 333] {
                let own = try made(text, classes(rows), workers: workers)
                #expect(own.joined().sorted() == Array(0..<rows))
                #expect(own.allSatisfy { $0 == $0.sorted() && 2 * $0.count * workers >= rows - 2 * workers })
                if text.hasPrefix("dirichlet") || text == "iid" {
                    #expect(own.allSatisfy { $0.count == rows / workers || $0.count == rows / workers + 1 })
                }
            }
        }
    }

    @Test func `sorted rows ascend from worker to worker, and a value ends with a worker where that is near`() throws {
        let values = classes(800)
        for workers in 1...9 {
            let own = try made("sorted", values, workers: workers).map { $0.map { values[$0] } }
            for (a, b) in zip(own, own.dropFirst()) { #expect(a.max()! <= b.min()!) }
        }
        // The classes have 48 and 52 percent of the rows. That is close enough to half that each worker gets exactly
        // one class.
        let uneven = try made("sorted", (0..<100).map { $0 < 48 ? 2 : 1 }, workers: 2)
        #expect(uneven == [Array(48..<100), Array(0..<48)])
        // Negative numbers come before positive ones, and two zeros are one value.
        #expect(try made("sorted", [3, -0.0, -2, 0, -5, 7], workers: 3) == [[2, 4], [1, 3], [0, 5]])
    }

    @Test func `a small alpha gives each worker few classes, a large one the classes of all`() throws {
        let values = (0..<4_000).map { Float($0 % 8) }
        /// The sum of the squared shares of the classes, averaged over the workers. It is 1 if each worker has one
        /// class, and 1/8 if every worker has all classes alike.
        func concentration(_ text: String) throws -> Double {
            var sum = 0.0
            for seed in 0..<10 {
                for rows in try made(text, values, workers: 8, seed: UInt64(seed)) {
                    let shares = (0..<8).map { label in
                        Double(rows.count { values[$0] == Float(label) }) / Double(rows.count)
                    }
                    sum += shares.reduce(0) { $0 + $1 * $1 } / 80
                }
            }
            return sum
        }
        let found = try ["dirichlet:0.01", "dirichlet:1", "dirichlet:1e6"].map(concentration)
        #expect(found[0] > 0.9 && found[1] > 0.16 && found[1] < 0.4)
        #expect(abs(found[2] - 0.125) < 0.001)
        #expect(abs(try concentration("iid") - 0.125) < 4.5 * 0.125 / 500.0.squareRoot())
    }

    @Test func `the same seed deals rows out alike, another otherwise`() throws {
        for text in ["iid", "dirichlet:0.5"] {
            let (a, b) = (try made(text, classes(200), workers: 4), try made(text, classes(200), workers: 4, seed: 2))
            #expect(try made(text, classes(200), workers: 4) == a && a != b)
        }
    }

    @Test(arguments: [
        ("sortde", "did you mean sorted?"), ("dirichlet:0", "1e-6 to 1e6"), ("dirichlet", "iid, consecutive, sorted"),
        ("column:", "iid"),
    ])
    func `what is none of the forms is refused with them`(text: String, hint: String) {
        let error = #expect(throws: InputError.self) { try Partitioning(parsing: text) }
        #expect(error?.expected.contains(hint) == true)
    }

    @Test func `numbers are no classes, and fewer rows than workers are no partitions`() throws {
        #expect(throws: InputError.self) { try made("dirichlet:1", [0.5, 1, 2], workers: 2) }
        #expect(throws: InputError.self) { try made("sorted", [0, 1, 2], workers: 4) }
    }
}
