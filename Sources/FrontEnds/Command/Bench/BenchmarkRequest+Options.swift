// Translates the options of `relaxed bench` into a request. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import FoundationEssentials
import Planning
import Platform
import SwitchModel
import Training

extension BenchmarkRequest {
    init(_ subject: Subject, _ grid: OptionGrid) throws(InputError) {
        let given = grid.given
        self.init(subject)
        codecs = try given.codecList() ?? []
        collectives = given.algorithm.map { SettingTree.items(of: $0) } ?? []
        mailboxes = given.mailbox.map { Self.split($0) } ?? []
        maxError = given.maxError

        // The options -b, -e, -f, -n, -w and -c are named as in nccl-tests.
        if let text = given.b { smallestBytes = try Self.bytes(text, option: "\(Options.sweep.b)") }
        if let text = given.e { largestBytes = try Self.bytes(text, option: "\(Options.sweep.e)") }
        sizeFactor = given.f
        // The name of a single file may contain commas.
        inputNames = given.input.map { FileManager.default.fileExists(atPath: $0) ? [$0] : Self.split($0) } ?? []
        tensors = given.tensors
        seed = given.seed

        // Try --workers as one count first, because only that may have a unit, as in 1k. Collectives also take a list.
        do { workers = try given.workerCount() } catch {
            guard subject == .collectives else { throw error }
            workerCounts = try given.workerCounts() ?? []
        }
        _ = try given.placementPolicy()
        placements = grid.variants.compactMap(\.given.placement)
        namesPlacements = grid.compared != nil
        clock = Clock(rawValue: given.clockKind.rawValue) ?? .native
        if clock.isModel { networks = try given.networkCosts() }
        for network in networks {
            networks += try grid.latencies.dropFirst().map { latency throws(InputError) in
                try NetworkCost(
                    latencySeconds: latency, secondsPerMegabyte: network.secondsPerMegabyte, ports: network.ports)
            }
        }
        computeSeconds = given.compute
        straggler = given.straggler
        codecTime = try given.codingTime()
        ranksPerProcess = given.ranksPerProcess ?? 1
        fitsNetwork = given.fit != nil

        givenRounds = given.rounds
        iterations = given.n
        warmUps = given.w
        draws = given.draws
        checksResults = given.c != 0
        maxSeconds = given.maxSeconds
        isDetailed = given.details != nil
    }

    private static func split(_ list: String) -> [String] {
        list.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
    }

    /// Reads a size. As in nccl-tests, a letter alone is a power of 1,024, like KiB. kB and MB are powers of 1,000.
    private static func bytes(_ text: String, option: String) throws(InputError) -> Int {
        var units: [String: Double] = ["": 1, "b": 1]
        for (letter, binary, decimal) in [("k", 0x1p10, 1e3), ("m", 0x1p20, 1e6), ("g", 0x1p30, 1e9)] {
            units[letter] = binary
            units[letter + "ib"] = binary
            units[letter + "b"] = decimal
        }
        let digits = text.prefix { $0.isASCII && ($0.isNumber || $0 == "." || $0 == "+") }
        let unitName = text.dropFirst(digits.count).drop { $0 == " " }.lowercased()
        let mostBytes = 0x1p40
        // A fraction needs a unit that is larger than a byte.
        guard let unit = units[unitName], let value = Double(digits), value * unit <= mostBytes,
            unit > 1 || value == value.rounded()
        else {
            throw InputError(at: option, found: "\"\(text)\"", expected: "bytes, such as 4, 16K, 1.5MiB or 100MB")
        }
        return Int((value * unit).rounded())
    }
}

extension GivenOptions {
    /// The codecs of `--codec`, which semicolons separate; nil without that option. They are built in, or those of a
    /// host program.
    func codecList() throws(InputError) -> [CodecConfiguration]? {
        guard let list = self.codec else { return nil }
        return try list.split(separator: ";", omittingEmptySubsequences: false).map { name throws(InputError) in
            if let hostCodec = console.parts.codecs[String(name)] {
                hostCodec
            } else {
                try CodecConfiguration(parsing: String(name))
            }
        }
    }
}
