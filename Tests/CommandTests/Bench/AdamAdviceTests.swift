import Collectives
import Compression
import Foundation
import Testing

/// What `bench` and `advise` add to a codec: an alternative for Adam, its time, and a note on lists of nonzeros.
@Suite(FewFlights()) struct AdamAdviceTests {
    private static let dropping = [
        "top-k:fraction=0.01", "random-k:fraction=0.01", "top-k:fraction=0.01+quantize:bits=8", "sign",
    ]
    private static let network = "--workers 4 --bandwidth 1Mbps --latency 1us --compute 1us"
    private let workspace = try! Workspace()

    /// The text of a command in one line, and its record.
    private func run(_ line: String) throws -> (text: String, record: StoredRun) {
        let outcome = try workspace.relaxed(line + " --json r")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let text = (outcome.output + outcome.errors).split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return (text, try StoredRun.all(in: workspace.text("r"))[0])
    }

    @Test func `sparsifiers and signs hamper Adam, and no other codec does`() throws {
        let lowRates = ["top-k", "random-k", "sparsify", "threshold:rms=2", "count-sketch:recover=top-k"]
        let all = CodecKind.builtIn.flatMap(\.facts.examples) + lowRates
        for name in all {
            let isListed =
                lowRates.contains { name.contains($0.prefix { $0 != ":" }) } && !name.hasPrefix("count-sketch")
            #expect(
                try CodecConfiguration(parsing: name).hampersAdam
                    == (isListed || name.contains("=top-k") || name == "sign"),
                "\(name)")
        }
    }

    @Test(arguments: [dropping[0], dropping[2]]) func `bench collectives names the best other codec`(codec: String)
        throws
    {
        try workspace.write("g.f32", FixedGradients.spiky)
        let job =
            "bench collectives --input g.f32 --clock virtual \(Self.network) --codec-time 1ms --codec int8;quantize:bits=4"
        let (text, record) = try run("\(job);\(codec)")
        let choice = try #require(record["choices", as: [[String: Any]].self]?.first)
        let options = "--algorithm csgd --codec quantize:bits=4 --codec-time 1ms"
        #expect(choice["givenCodec"] as? String == codec && choice["adamArguments"] as? String == options)
        #expect(
            text.contains("; for Adam and its relatives: quantize:bits=4 on multi-server, ") && text.contains(options))
        #expect(try !run(job).text.contains("Adam"))
    }

    @Test(arguments: dropping) func `advise names the best other codec`(codec: String) throws {
        let job = "advise --parameters 100000 \(Self.network) --codec-time 1ms --codec int8;quantize:bits=4"
        let (text, record) = try run("\(job);\(codec)")
        let options = try #require(record["tiers", as: [[String: Any]].self]).compactMap {
            $0["adamArguments"] as? String
        }
        #expect(options == ["--algorithm csgd --collective multi-server --codec quantize:bits=4 --codec-time 1ms"])
        #expect(text.contains("compressed, for Adam and its relatives: csgd with quantize:bits=4"))
        #expect(try !run(job).text.contains("Adam"))
        let range = try run("\(job);\(codec) --algorithm csgd,ec-sgd --workers 4-8").text
        #expect(
            range.contains("Where \(codec) wins, the best for Adam and its relatives is csgd quantize:bits=4."),
            "\(range)")
    }

    /// Coding takes nearly all the time here, so options without it would be far too fast.
    @Test(arguments: ["", "--codec-time 2ms"]) func `the printed options alone give the promised time`(given: String)
        throws
    {
        let network = "--workers 3 --bandwidth 100000Gbps --latency 0 --compute 0.001us"
        let problem = FixedGradients(.even)
        try problem.write(to: workspace)
        let rows = try run("bench collectives --input g0 --clock virtual \(network) \(given) --codec sign").record
        let advice = try run("advise --parameters \(problem.parameterCount) \(network) \(given) --codec sign").record
        let promises =
            try #require(rows["rows", as: [[String: Any]].self]).map {
                ($0["arguments"], ($0["doneSeconds"] as? [String: Any])?["p50Seconds"])
            }
            + #require(advice["candidates", as: [[String: Any]].self]).map {
                ($0["arguments"], $0["secondsPerIteration"])
            }
        var count = 0
        for case (let arguments as String, let seconds as Double) in promises where arguments.contains("sign") {
            let found = try problem.secondsPerStep("\(network) \(arguments)", workers: 3, steps: 32)
            #expect(abs(found / seconds - 1) < 0.05, "\(arguments): \(found) s, promised \(seconds) s")
            count += 1
        }
        #expect(count >= 2)
    }

    @Test func `a sparse gradient is priced as a list, which beats a dense codec`() throws {
        let job = "bench collectives --clock virtual \(Self.network) --codec int8 --input g.f32"
        try workspace.write("g.f32", FixedGradients.spiky)
        let dense = try run(job).text
        #expect(!dense.contains("as lists") && dense.contains(": int8 on"), "\(dense)")
        try workspace.write(
            "g.f32", (0..<10_000).flatMap { withUnsafeBytes(of: Float($0 % 100 == 0 ? 1 : 0), Array.init) })
        let sparse = try run(job).text
        #expect(sparse.contains("travels as lists of nonzeros") && sparse.contains(": plain "), "\(sparse)")
    }
}

extension FixedGradients {
    /// The bytes of a gradient whose norm is in a few coordinates, so that `top-k` has a small error.
    fileprivate static let spiky: [UInt8] = (0..<40_000).flatMap { (i: Int) in
        withUnsafeBytes(of: i % 200 == 0 ? 1 : Float(i % 7 + 1) / 1e4, Array.init)
    }
}
