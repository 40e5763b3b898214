import Datasets
import Foundation
import Kernels
import Platform
import TestSupport
import Testing

/// Random tables are saved in random ways, and must be read as the same numbers. Files with random damage are refused
/// or read, but never end the process.
@Suite struct SavedTableFuzzTests {
    let scratch = try! Scratch()

    /// One way to save a table.
    private struct Style {
        let separator: String
        let decimal: String
        let thousands: String
        let quotesAll: Bool
        let lineEnd: String
        let blankEvery: Int
        let title: Bool

        init(_ random: inout RandomStream) {
            func pick<T>(_ all: [T]) -> T { all[Int(random.next(upperBound: UInt64(all.count)))] }
            separator = pick([",", ";", "\t", "|", "  "])
            decimal = separator == "," ? "." : pick([".", ","])
            let isTight = separator == "  "
            thousands = pick(decimal == "." ? ["", ",", "'"] : ["", ".", "'"] + (isTight ? [] : ["\u{A0}"]))
            quotesAll = pick([true, false])
            lineEnd = pick(["\n", "\r\n", "\r"])
            blankEvery = pick([0, 0, 3, 7])
            title = pick([true, false, false])
        }

        func number(_ hundredths: Int) -> String {
            let (whole, rest) = (abs(hundredths) / 100, abs(hundredths) % 100)
            var digits = "\(whole)"
            if !thousands.isEmpty {
                var k = digits.count - 3
                while k > 0 {
                    digits.insert(contentsOf: thousands, at: digits.index(digits.startIndex, offsetBy: k))
                    k -= 3
                }
            }
            let text = (hundredths < 0 ? "-" : "") + digits + decimal + (rest < 10 ? "0" : "") + "\(rest)"
            return quotesAll || text.contains(separator) || separator == "," && text.contains(",")
                ? "\"\(text)\"" : text
        }

        func text(_ rows: [[Int]]) -> String {
            var lines = title ? ["Report"] : []
            lines.append(
                ["first", "second", "third"].map { quotesAll ? "\"\($0)\"" : $0 }.joined(separator: separator))
            for (k, row) in rows.enumerated() {
                if blankEvery > 0 && k % blankEvery == 1 { lines.append(separator == "," ? ",," : "") }
                lines.append(row.map(number).joined(separator: separator))
            }
            return lines.joined(separator: lineEnd) + lineEnd
        }
    }

    @Test func `a table is the same however it is saved`() throws {
        var random = RandomStream(seed: 31, for: .madeUpData)
        for case_ in 0..<300 {
            let style = Style(&random)
            let rows = (0..<3 + Int(random.next(upperBound: 20))).map { _ in
                (0..<3).map { _ in
                    let size = [100, 100_000, 500_000_000][Int(random.next(upperBound: 3))]
                    return Int(random.next(upperBound: UInt64(2 * size))) - size
                }
            }
            let text = style.text(rows)
            let path = try scratch.file("data", text)
            for (workers, chunkBytes) in [(1, 1 << 16), (2, 13)] {
                let data = try dense(path, workers: workers, chunkBytes: chunkBytes, format: .csv)
                let expected: [[Double]] = rows.map { row in row.map { (cents: Int) in Double(cents) / 100 } }
                #expect(data.allValues == expected, "case \(case_): \(text.debugDescription)")
                #expect(data.columnNames == ["first", "second", "third"])
            }
        }
    }

    @Test(arguments: [DataFormat.csv, .ratings, .libsvm])
    func `damaged text is read or refused, the same in any chunks`(
        format: DataFormat
    ) throws {
        let texts = [
            DataFormat.csv: "a,\"b c\",d\n1,2.5,x\n\"3,000\",4,y\n$5,6,\"z\"\n7,8,x\n,,\n# end\n",
            .ratings: "\"user\",item,rating\n\"a\",x,1\nb,\"y,z\",2.5\nb,x,3,99\n",
            .libsvm: "1 1:2 3:4.5 # x\n-1 0:1 2:3\n\n+1 7:1e3\n",
        ]
        let original = Array(texts[format]!.utf8)
        let odd = Array("\0\n\r,;\t|:\"' #%$()0123456789.eE+-\u{2212}é".utf8) + [0xFF, 0xE2, 0x80]
        var random = RandomStream(seed: 7, for: .madeUpData, rank: 1)
        var accepted = 0
        for _ in 0..<400 {
            var bytes = original
            for _ in 0...random.next(upperBound: 4) {
                let place = Int(random.next(upperBound: UInt64(bytes.count)))
                let byte = odd[Int(random.next(upperBound: UInt64(odd.count)))]
                switch random.next(upperBound: 3) {
                case 0: bytes[place] = byte
                case 1: bytes.insert(byte, at: place)
                default: bytes.remove(at: place)
                }
            }
            let path = try scratch.file("data", bytes)
            let results = try [(1, 1 << 16), (3, 5)].map { try outcome(path, format, workers: $0, chunkBytes: $1) }
            #expect(results[0] == results[1], "\(String(decoding: bytes, as: UTF8.self).debugDescription)")
            if !results[0].hasPrefix("refused") { accepted += 1 }
        }
        #expect(accepted > 20 && accepted < 400)
    }

    /// The rows as text, or why they were refused.
    private func outcome(_ path: String, _ format: DataFormat, workers: Int, chunkBytes: Int) throws -> String {
        do {
            switch format {
            case .ratings:
                var reader = RatingsReader(team: try WorkerTeam(placement: .unpinned(workers: workers)))
                reader.chunkBytes = chunkBytes
                let data = try reader.read(DataInput(path, format: .ratings)).dataset
                return "\((0..<data.rowCount).map { data[$0] }) \((0..<data.users.count).map { data.users[$0] })"
            case .libsvm: return "\(try contents(reader(workers: workers, chunkBytes: chunkBytes).read(path).dataset))"
            default:
                let data = try dense(path, workers: workers, chunkBytes: chunkBytes, format: .csv)
                return "\(data.columnNames) \(data.allValues)"
            }
        } catch let error as InputError {
            #expect(error.description.count < 800 && !error.description.contains("\n"))
            return "refused: \(error)"
        }
    }
}
