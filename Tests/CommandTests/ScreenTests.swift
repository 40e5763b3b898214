import Benchmarks
import Compression
import Foundation
import TestSupport
import Testing

/// What a verb prints by default fits on a screen; `--details` prints everything.
@Suite(FewFlights()) struct ScreenTests {
    private let workspace = try! Workspace()

    private func expectFit(_ text: String, most: Int = 40) {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        #expect(lines.count <= most && lines.allSatisfy { $0.count <= 80 }, "\(lines.count) lines:\n\(text)")
    }

    @Test(arguments: [
        ("train data --algorithm asgd --workers 4 --epochs 100 --clock virtual --compute 1ms --partition sorted", 40),
        ("train data", 40), ("train data --epochs 300", 40), ("train data --algorithm asgd --workers 3", 40),
        ("train data --algorithm sgd,asgd,hogwild --epochs 2", 40),
        ("train data --algorithm sgd,hogwild --seeds 3 --epochs 2", 40), ("train data --algorithm sgd --seeds 30", 40),
        (
            "train data --algorithm csgd,dsgd:topology=exponential --workers 8 --batch-size 4 --clock virtual --compute 1ms",
            40
        ),
        ("train data --algorithm ec-sgd --codec sign --workers 4 --batch-size 4 --clock virtual --compute 1ms", 40),
        (
            "train data --algorithm sgd,asgd --epochs 1 --workers 2 --step-size 1,2,3,4,5 --sweep l2=0,0.1,0.2 --seeds 2",
            40
        ),
        ("train data --algorithm gradient-aggregation,asgd --workers 2 --epochs 1 --tune step-size --seeds 2", 40),
        (
            "staleness data --workers 1-4 --seeds 2 --clock virtual --compute 1ms --algorithm asgd,gradient-aggregation",
            40
        ),
        ("theory data --compute 1ms", 40), ("topology", 40), ("topology ring --workers 300", 40),
        ("topology one-peer-exponential --workers 16", 40), ("topology ring", 40),
        ("simulate --pattern ring-allreduce --workers 32 --megabytes 10", 40),
        ("simulate --pattern asgd --workers 3 --megabytes 10 --compute 1ms", 40),
        ("advise --parameters 1e6 --compute 1ms --codec-time 1ms --workers 10 --bandwidth 1Gbps", 40),
        ("advise data --compute 1ms --codec-time 1ms --workers 4 --batch-size 8 --epochs 1", 40),
        ("advise --parameters 1e6 --compute 1ms --codec-time none --workers 2-4 --bandwidth 1Gbps-100Gbps", 40),
        ("bench collectives -b 4 -e 4K --clock virtual --workers 4 --algorithm ring-allreduce --fit", 40),
    ]) func `default output fits on a screen of 80 columns`(line: String, most: Int) throws {
        try workspace.write("data", sampleRows(200))
        let short = try workspace.relaxed(line)
        #expect(short.code == 0, "\(short.errors)")
        expectFit(short.output, most: most)
        // Skips --details for these verbs, because it would repeat the same slow benchmark or search.
        if line.hasPrefix("advise") || line.hasPrefix("bench") { return }
        let details = try workspace.relaxed(line + " --details")
        #expect(details.code == 0 && !details.output.isEmpty, "\(details.errors)")
    }

    @Test func `a long benchmark ends with all its answers again`() throws {
        let line =
            "bench collectives --clock virtual --workers 4 -b 1M -e 1M --codec sign;int8 --codec-time 1ms --bandwidth 100Mbps,100Gbps"
        let output = try workspace.relaxed(line + " --details").output
        let answers = String(output.prefix(upTo: try #require(output.firstRange(of: "\nalgorithm")).lowerBound))
        #expect(
            answers.contains("100 Mbps") && answers.contains("100 Gbps") && output.hasSuffix(answers + "\n"),
            "\(output)")
    }

    /// The times that make the output of a benchmark long or wide.
    enum Times: CaseIterable {
        /// No contest is decided, and codecs pay on some networks.
        case equal
        /// Every second size has a clear winner, and the others have none.
        case changing
        /// Codecs that compress more tend to be slower, so each network gets other advice.
        case graded
        /// Every rate has many leading zeros.
        case stalled

        func seconds(_ one: BenchMachine.Case) -> Double {
            switch self {
            case .equal: return 3e-11 * Double(one.bytes)
            case .changing:
                let hasWinner = one.bytes.trailingZeroBitCount.isMultiple(of: 2)
                return hasWinner && one.name == "recursive-doubling" ? 1.23e-7 : 1.23e-4
            case .graded:
                let costs = ["bf16": 1.0, "bf16:rounding=stochastic": 2, "eden:bits=4": 50, "fp8": 20, "sign": 150]
                return 1e-12 * Double(one.bytes) * (costs[one.name] ?? 400)
            case .stalled: return 1.23
            }
        }
    }

    @Test(
        arguments: [
            ("codecs -b 4K -e 4K --draws 2 --max-seconds 1us", [Times.equal, .stalled]),
            ("codecs --input model --draws 2 --workers 2 -n 1", [.equal]),
            ("codecs --input model --draws 2 -n 1", [.graded, .stalled]),
            ("codecs --input model --draws 2 -n 1 --max-error 0.3", [.graded]),
            ("collectives -b 4 -e 64K -f 2 --workers 2 --max-seconds 1us", [.changing, .stalled]),
            ("mailboxes -b 1M -e 1M -n 1", [.stalled]),
        ].flatMap { line, all in all.map { (line, $0) } })
    func `a benchmark fits on a screen with all its warnings`(line: String, times: Times) throws {
        let tensors = [("weight", [64, 64]), ("bias", [3])].map { name, shape in
            (name, "F32", shape, rawBytes(TensorFixtures.noise(shape.reduce(1, *))))
        }
        try workspace.write("model", safetensors(tensors + [("steps", "I64", [], rawBytes([Int64(7)]))]))
        let machine = BenchMachine.disturbed(times.seconds)
        let outcome = try workspace.relaxed("bench \(line) -w 0 --placement none", on: machine)
        #expect(outcome.code == 0, "\(outcome.errors)")
        #expect(outcome.output.contains("the machine is busy") && outcome.output.contains("a reading of the clock"))
        #expect(
            times != .equal
                || outcome.output.replacing("\n  ", with: " ").contains("; its lead over others is undecided\n"))
        #expect(outcome.output.contains("the time limit ended") == line.contains("--max-seconds"))
        expectFit(BenchmarkResult.text(of: outcome.errorLines.map(String.init)) + outcome.output)
    }

    @Test(arguments: ["--workers 2,5 --bandwidth 1Mbps-100Gbps", "--workers 2,4,5,8 --bandwidth 1Mbps,100Mbps,10Gbps"])
    func `the choices for several N and networks fit on a screen`(options: String) throws {
        try FixedGradients(.layers).write(to: workspace)
        let outcome = try workspace.relaxed(
            "bench collectives --input g0,g1,g2 --clock virtual --codec-time 1ms \(options)")
        #expect(outcome.output.contains("with 2 workers at") && outcome.output.contains("with 5 workers at"))
        expectFit(BenchmarkResult.text(of: outcome.errorLines.map(String.init)) + outcome.output)
    }

    @Test func `a full screen counts the codecs that it leaves out, and keeps those that were named`() throws {
        let all = CodecKind.builtIn.flatMap(\.facts.examples)
        func missing(_ options: String) throws -> (codecs: [String], output: String) {
            let line = "bench codecs -b 4K -e 4K --draws 2 -n 1 -w 0 --placement none \(options)"
            let output = try workspace.relaxed(line, on: .disturbed(Times.equal.seconds)).output
            return (all.filter { !output.contains("\n\($0)  ") }, output)
        }
        let short = try missing("")
        #expect(short.output.contains("--details shows \(short.codecs.count) more codecs\n"), "\(short.output)")
        #expect(short.codecs.contains("random-k:fraction=0.01") && !short.codecs.contains("fp16"))
        #expect(try !missing("--details").output.contains("more codecs"))
        #expect(try missing("--codec " + all.joined(separator: ";")).codecs.isEmpty)
    }

    @Test func `the README and the tour show the headings that the commands print`() throws {
        // As in the flights, one class has over two thirds of the rows.
        try workspace.write("data", sampleRows(300) + String(repeating: "-1 1:1\n", count: 400))
        let top = URL(fileURLWithPath: #filePath).appendingPathComponent("../../..").standardized
        let readme = try ["README.md", "Sources/RelaxedSGD/RelaxedSGD.docc/Guides/Tour.md"].map {
            try String(contentsOf: top.appendingPathComponent($0), encoding: .utf8)
        }.joined()
        var (command, checked) = (Substring(), 0)
        for (place, block) in readme.components(separatedBy: "```").enumerated() where !place.isMultiple(of: 2) {
            if block.hasPrefix("sh\n") {
                let joined = block.replacing(#/\s*\\\n\s*/#, with: " ").replacing("'", with: "")
                command = joined.firstMatch(of: #/relaxed ([^\n&]*)/#)?.1 ?? ""
                continue
            }
            // Their columns depend on the machine's cores. A study also drops columns if its measured values are wide.
            let variesByMachine = ["distances", "bench collectives", "staleness"].contains { command.contains($0) }
            if headings(block).isEmpty || command.isEmpty || variesByMachine { continue }
            let small = command.hasPrefix("bench") ? "-b 4K -e 4K -n 1" : "data --test data"
            let outcome = try workspace.relaxed("\(command) \(small)")
            let printed = headings(outcome.output)
            for heading in headings(block) {
                checked += 1
                // Other data may leave room for more columns.
                let isPrinted = printed.contains { $0.filter(heading.contains) == heading }
                #expect(isPrinted, "\(command): \(heading) is none of \(printed), \(outcome.errors)")
            }
        }
        #expect(checked > 0)
    }

    /// The names of the columns, from each line above a line of dashes. Worker counts depend on the machine.
    private func headings(_ text: String) -> [[String]] {
        let lines = text.split(separator: "\n")
        return lines.indices.dropFirst().compactMap { k in
            guard lines[k].contains("--"), lines[k].allSatisfy({ "- ".contains($0) }) else { return nil }
            return lines[k - 1].components(separatedBy: "  ").map { $0.trimmingCharacters(in: .whitespaces) }
                .filter { !$0.isEmpty && Int($0) == nil }
        }
    }

    @Test func `algorithms are listed by chapter, and one algorithm shows its rule and its paper`() throws {
        let list = try Workspace().relaxed("train --algorithm help")
        #expect(list.code == 0 && list.output.contains("Chapter 5: decentralization\ndsgd "))
        let one = try Workspace().relaxed("algorithms dsgd").output
        #expect(one.contains("update: x_n = sum_j W_nj (x_j - gamma g_j(x_j))") && one.contains("Lian"))
    }
}
