import Measurement
import Platform
import TestSupport
import Testing

/// Logs of time stamps, logs in several files, and histograms of shares.
@Suite struct StampLogTests {
    private static let header = "worker,beforeReadNs,beforeWriteNs,afterWriteNs\n"
    private static let updates = [
        [70, 10, 50, 60], [71, 1, 5, 20], [71, 20, 25, 30], [71, 30, 45, 70], [9, 1, 3, 8], [9, 8, 55, 58],
    ]
    private static let lines = updates.map { $0.map(String.init).joined(separator: ",") + "\n" }

    private func read(_ files: String...) throws(InputError) -> (staleness: StalenessSummary, notes: [String]) {
        var log = StalenessLog()
        var notes: [String] = []
        for (number, text) in files.enumerated() { try log.add(Array(text.utf8), name: "f\(number)", notes: &notes) }
        return (try log.summary(name: "f*", notes: &notes), notes)
    }

    @Test func `scripted stamps give tau, the overlap and the age`() throws {
        let (staleness, notes) = try read(Self.header + Self.lines.joined())
        #expect(notes.isEmpty && staleness.workerIDs == [9, 70, 71])
        #expect(staleness.perWorker.map(\.histogram) == [[[0, 1], [2, 1]], [[2, 1]], [[0, 3]]])
        #expect(staleness.overlap?.histogram == [[0, 3], [1, 1], [3, 1], [4, 1]])
        #expect(staleness.delayedBy == [[0, 0, 2], [0, 0, 2], [0, 0, 0]])
        #expect(staleness.meanSecondsUnderWay == 113.0 / 6 * 1e-9)
        // The workers train for 57, 50 and 69 ns, and their pairs for 48, 57 and 50 ns.
        #expect(staleness.shareTogether == 155.0 / 176)
        #expect(staleness.overTime?.reduce(0) { $0 + $1.count } == 6 && staleness.overTime?.last?.updates == 6)
    }

    @Test func `neither the order of the lines nor their files matter`() throws {
        let expected = try read(Self.header + Self.lines.joined()).staleness
        var random = SplitMix(seed: 1)
        for cut in 0...6 {
            let lines = Self.lines.shuffled(using: &random)
            let (first, second) = (Self.header + lines[..<cut].joined(), Self.header + lines[cut...].joined())
            #expect(try read(first, second).staleness == expected)
            #expect(try read(first + "\n\n\n" + second).staleness == expected)
        }
    }

    /// A Double has only every 256th nanosecond of these times.
    @Test(arguments: [
        ("_ns", "17000000000000000", ""), ("Seconds", "1700000000.0000000", ""), (" (us)", "1700000000000000.0", "4"),
        ("_ms", "1.7000000000000000", "e+12"), ("_s", "17000000000000000", "E-9"),
    ]) func `every unit keeps the nanoseconds`(unit: String, prefix: String, suffix: String) throws {
        func stamp(_ time: Int) -> String { prefix + (time < 10 ? "0" : "") + "\(time)" + suffix }
        let header = "loss;after_write\(unit);Thread ID;before_read\(unit);before_write\(unit)\r\n"
        let lines = Self.updates.map { "0.5;\(stamp($0[3]));\($0[0]);\(stamp($0[1]));\(stamp($0[2]))\r\n" }
        #expect(try read(header + lines.joined()).staleness == read(Self.header + Self.lines.joined()).staleness)
    }

    @Test(arguments: [
        (header + "0,1,2,3\n\n0,5,4,6\n", "f0:4", "a time stamp below"),
        (header + "0,4,6,5\n", "f0:2", "a time stamp below"),
        (header + "0,1,2,9\n0,5,10,11\n", "f*", "a read of worker 0 at 5 ns"),
        (header + "0,-1,2,3\n", "f0:2", "beforeReadNs \"-1\""), (header + "0,1,2,1e19\n", "f0:2", "afterWriteNs"),
        (header + "0,1,nan,3\n", "f0:2", "beforeWriteNs"), (header + "0.5,1,2,3\n", "f0:2", "worker \"0.5\""),
        (header + "0,1,2,3\n0,4,5\n", "f0:3", "\"0,4,5\""), (header, "f*", "no update"),
        ("worker,beforeRead,beforeWrite,afterWrite\n0,1,2,3\n", "f0", "\"worker,beforeRead,"),
        ("rank,read,write,done\n0,1,2,3\n", "f0", "\"rank,read,"),
        ("beforeReadNs,beforeWriteNs,afterWriteNs\n1,2,3\n", "f0", "\"beforeReadNs,"),
    ]) func `unusable stamps are refused with their place`(text: String, place: String, found: String) {
        let error = #expect(throws: InputError.self) { try read(text) }
        #expect(error?.place == place && error?.found.hasPrefix(found) == true, "\(String(describing: error))")
    }

    @Test func `a note says that a clock is too coarse`() throws {
        #expect(try read(Self.header + "0,1000,1000,1000\n0,1000,2000,2000\n").notes.first?.contains("coarse") == true)
    }

    @Test func `a trace has the delays of the stamps in the order of the writes`() throws {
        let scratch = try Scratch()
        var notes: [String] = []
        let trace = try DelayTrace(reading: scratch.file("f", Self.header + Self.lines.joined()), notes: &notes)
        #expect(trace == .sequence([0, 0, 0, 2, 2, 0]))
    }

    @Test func `versions and delays may be in several files, too`() throws {
        #expect(
            try read("7,0,1\n", "worker,readVersion,writeVersion\n3,0,0\n").staleness.delayedBy == [[0, 0], [1, 0]])
        #expect(try read("rank,tau\n1,4\n", "tau,rank\n2,0\n4,1\n").staleness.perWorker.map(\.count) == [1, 2])
        #expect(try read("tau,count\n1,4\n", "tau,count\n1,1\n2,3\n").staleness.all.histogram == [[1, 5], [2, 3]])
    }

    @Test(arguments: [
        (header + "0,1,2,3\n", "0,0,0\n"), ("0,0,0\n", header), ("tau\n1\n", "tau,count\n1,2\n"),
        ("tau\n1\n", "rank,tau\n1,2\n"), ("tau,share\n1,1\n", "tau,share\n1,1\n"),
    ]) func `files of different kinds are refused`(first: String, second: String) {
        #expect(#expect(throws: InputError.self) { try read(first, second) }?.place == "f1")
    }

    @Test(arguments: [
        "tau,share\n0,0.9\n1,0.09\n5,0\n11,0.01\n", "Delay;Percent\n0;90%\n1;9%\n11;1%\n",
        "worker,tau,probability\n0,0,.45\n1,0,.45\n0,1,9e-2\n1,11,1e-2\n",
    ]) func `a histogram may hold shares`(text: String) throws {
        let (staleness, notes) = try read(text)
        #expect(staleness.all.mean == 0.2 && staleness.all.p99 == 1 && staleness.all.max == 11)
        #expect(notes.count == 1 && notes[0].contains("number of updates is unknown"))
    }

    @Test(arguments: ["0,-0.1", "0,nan", "0,inf", "0,", "0,0", "1,0.5\n1,0.5", "9000000000,1"])
    func `unusable shares are refused`(lines: String) {
        #expect(throws: InputError.self) { try read("tau,share\n\(lines)\n") }
    }

    /// A line with quotes is split into strings. All others are parsed in place.
    @Test(arguments: [
        "worker,note,readVersion,writeVersion", "worker,note,tau,count",
        "worker,note,beforeReadUs,beforeWriteUs,afterWriteUs",
    ])
    func `random fields mean the same with and without quotes`(header: String) {
        var random = SplitMix(seed: 2)
        let pieces = ["0", "1", "7", "00", "25", "000", "922337203", "6854775807", ".", ".", "e", "e-", "E+", "x"]
        var accepted = 0
        for _ in 0..<1_500 {
            var fields = ["3", "a"] + ["2", "2", "9000000"].prefix(header.count { $0 == "," } - 1)
            let pieces = (0..<Int.random(in: 1...4, using: &random)).map { _ in pieces.randomElement(using: &random)! }
            fields[fields.indices.randomElement(using: &random)!] = pieces.joined()
            let separator = [",", ", ", ";", "\t", " ", "  "].randomElement(using: &random)!
            let end = ["\n", "\r\n", "\r", " \n"].randomElement(using: &random)!
            func summary(_ fields: [String]) -> StalenessSummary? {
                try? read(header.replacing(",", with: separator) + end + fields.joined(separator: separator) + end)
                    .staleness
            }
            let plain = summary(fields)
            #expect(plain == summary(fields.map { "\"\($0)\"" }), "\(fields)")
            if plain != nil { accepted += 1 }
        }
        #expect(accepted > 300)
    }

    @Test func `damaged logs of stamps are read or refused`() {
        var random = SplitMix(seed: 3)
        for _ in 0..<1_000 {
            var text = Array(Self.header + Self.lines.joined())
            for _ in 0..<2 {
                let place = text.indices.randomElement(using: &random)!
                text[place] = "019,;\t \"#.e-\n\r\0é".randomElement(using: &random)!
            }
            do throws(InputError) {
                let staleness = try read(String(text)).staleness
                #expect(staleness.all.count <= 6 && staleness.all.max < 6)
            } catch {
                #expect(error.place.hasPrefix("f"))
            }
        }
    }

    @Test(arguments: ["\n", "\r\n", "\r"]) func `lines far down keep their numbers`(end: String) throws {
        let rows = String(repeating: "0,0,2" + end + end, count: 300)
        let text = "t,worker,tau" + end + rows + "Total,0,600" + end + rows
        let (staleness, notes) = try read(text)
        #expect(staleness.all.histogram == [[2, 600]] && notes.first?.contains("line 602 is left out") == true)
        #expect(#expect(throws: InputError.self) { try read(text + "0,0,x" + end) }?.place == "f0:1203")
    }

    @Test func `long delays are attributed to the workers that caused them`() throws {
        var random = SplitMix(seed: 5)
        let writers = (0..<1_536).map { _ in Int.random(in: 0..<3, using: &random) }
        var expected = [[UInt64]](repeating: [0, 0, 0], count: 3)
        var text = ""
        for (write, worker) in writers.enumerated() {
            let read = Int.random(in: 0...write, using: &random)
            for writer in writers[read..<write] { expected[worker][writer] += 1 }
            text += "\(worker),\(read),\(write)\n"
        }
        #expect(try read(text).staleness.delayedBy == expected)
    }

    @Test(arguments: [1, 3, 1_000]) func `versions in any order give the same summary`(gap: Int) throws {
        var random = SplitMix(seed: 4)
        let lines = (0..<500).map { version in
            let tau = Int.random(in: 0...min(version, 9), using: &random)
            return "\(1_021 * Int.random(in: 0..<5, using: &random)),\(gap * version - tau),\(gap * version)\n"
        }
        let staleness = try read(lines.joined()).staleness
        #expect(try read(lines.shuffled(using: &random).joined()).staleness == staleness)
        let sums = staleness.perWorker.map { $0.histogram.reduce(0) { $0 + $1[0] * $1[1] } }
        #expect(staleness.delayedBy?.map { $0.reduce(0, +) } == (gap == 1 ? sums : nil))
    }
}
