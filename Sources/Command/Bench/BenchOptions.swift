// Chooses the vector sizes for all benchmarks. The options are those of nccl-tests.

import Benchmarks
import CommandOptions
import Planning
import Platform
import Reporting
import Training

extension GivenOptions {
    /// The number of warm-up iterations for each size.
    var warmUps: Int { self.w ?? 5 }
    var checksResults: Bool { self.c != 0 }

    /// The sizes from `-b` (default: `smallest`) to `-e` (default: `largest`), rounded down to multiples of `unit`
    /// bytes. Sizes below `least` become `least`.
    func sizes(unit: Int, least: Int = 0, smallest: String = "4", largest: String) throws(InputError) -> [Int] {
        let b = self.b ?? smallest
        let e = self.e ?? largest
        let f = self.f ?? 4
        let first = try Self.bytes(b, option: "\(Options.sweep.b)")
        let last = try Self.bytes(e, option: "\(Options.sweep.e)")
        guard first <= last else {
            throw InputError(at: "\(Options.sweep.e)", found: e, expected: "at least \(b), the smallest size")
        }
        guard f >= 2 else { throw InputError(at: "\(Options.sweep.f)", found: "\(f)", expected: "at least 2") }
        var sizes: [Int] = []
        var size = first
        while size <= last {
            let rounded = max(size / unit * unit, least)
            if sizes.last != rounded { sizes.append(rounded) }
            let (next, isTooLarge) = size.multipliedReportingOverflow(by: f)
            if isTooLarge { break }
            size = max(next, 1)
        }
        return sizes
    }

    /// Throws if the sweep needs more memory than is free: about `memory` bytes at the size `largest`.
    func requireMemory(_ memory: Int, at largest: Int) throws(InputError) {
        try BenchHarness.requireMemory(memory, at: largest, for: "\(Options.sweep.e)")
    }

    /// The harness for `--rounds` and `--max-seconds`. Ctrl-C stops it. `usual` is the default number of rounds.
    func harness(usual: Int = BenchHarness.usualRounds) throws(InputError) -> BenchHarness {
        if let rounds = self.rounds, rounds > 1_000 {
            throw InputError(at: "\(Options.run.rounds)", found: "\(rounds)", expected: "1 to 1000")
        }
        return BenchHarness(
            rounds: self.rounds ?? (self.n == nil && clockKind == .native ? usual : 1),
            mostSeconds: self.rounds == nil ? min(30, (self.maxSeconds ?? .infinity) * 0.6) : .infinity,
            // With several processes there is no early stop, because they would have to agree on where to stop.
            stop: processes == nil ? console.stopRequest() : StopRequest())
    }

    private static func bytes(_ text: String, option: String) throws(InputError) -> Int {
        let factors: [Character: Int] = ["k": 1 << 10, "m": 1 << 20, "g": 1 << 30]
        let factor = text.lowercased().last.flatMap { factors[$0] }
        guard let value = Int(factor == nil ? text : String(text.dropLast())), value >= 0,
            value <= (1 << 40) / (factor ?? 1)
        else {
            throw InputError(at: option, found: "\"\(text)\"", expected: "bytes, such as 4, 16K or 64M")
        }
        return value * (factor ?? 1)
    }

    /// Parses `text`, a list of names separated by commas, into items of `all`. Throws an error about `option` if a
    /// name is unknown or repeated.
    static func list<Item: Hashable>(
        _ text: String, of all: [Item], at option: DeclaredOption<String>, _ noun: String, name: (Item) -> String
    ) throws(InputError) -> [Item] {
        var found: [Item] = []
        for word in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let item = all.first(where: { name($0) == word }) else {
                throw InputError(at: "\(option)", unknown: word, expected: all.map(name))
            }
            if found.contains(item) {
                throw InputError(at: "\(option)", found: "\(word) twice", expected: "each \(noun) once")
            }
            found.append(item)
        }
        return found
    }
}

extension BenchHarness {
    /// Runs `body` while a line on the terminal shows the harness's progress.
    mutating func showingProgress<Result>(isQuiet: Bool, _ body: (inout BenchHarness) throws -> Result) rethrows
        -> Result
    {
        var line = ProgressLine(isQuiet: isQuiet)
        progress = { line.update(.init(label: $0, fraction: $1)) }
        defer { line.clear() }
        return try body(&self)
    }
}
