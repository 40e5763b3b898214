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

    /// The sizes that `contestants` can all get through within `--max-seconds`, unless `-e` asks for more. The first
    /// size is always kept.
    func sizesInTime(_ sizes: [Int], contestants: Int) -> [Int] {
        guard self.e == nil, let seconds = self.maxSeconds else { return sizes }
        // Even the fewest iterations take up to 40 ns for each byte of the largest size, with allocation and checks.
        return sizes.filter { $0 == sizes[0] || 40e-9 * Double($0) * Double(contestants) <= seconds }
    }

    /// The note that the default sizes were cut to `sizes`.
    static func note(onEndOf sizes: [Int]) -> String {
        "the sizes end at \(Quantity.bytes(sizes[sizes.count - 1])), to save time and memory; "
            + "\(Options.sweep.e) sets the largest size"
    }

    /// Throws if the sweep needs more memory than is free: about `memory` bytes at the size `largest`.
    func requireMemory(_ memory: Int, at largest: Int) throws(InputError) {
        try BenchHarness.requireMemory(memory, at: largest, for: "\(Options.sweep.e)")
    }

    /// The harness for `--rounds` and `--max-seconds`. Ctrl-C stops it. `usual` is the default number of rounds.
    /// `isNoisy` says whether further rounds could decide a contest.
    func harness(usual: Int = BenchHarness.usualRounds, isNoisy: Bool = true) throws(InputError) -> BenchHarness {
        if let rounds = self.rounds, rounds > 1_000 {
            throw InputError(at: "\(Options.run.rounds)", found: "\(rounds)", expected: "1 to 1000")
        }
        var harness = BenchHarness(
            rounds: self.rounds ?? (self.n == nil ? usual : 1),
            mostSeconds: min(self.rounds == nil ? 40 : .infinity, (self.maxSeconds ?? .infinity) * 0.9),
            // With several processes there is no early stop, because they would have to agree on where to stop.
            stop: processes == nil ? console.stopRequest() : StopRequest())
        harness.addsRounds = isNoisy && self.rounds == nil && self.n == nil
        return harness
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
        guard let unit = units[text.dropFirst(digits.count).drop { $0 == " " }.lowercased()],
            let value = Double(digits),
            value * unit <= 0x1p40, unit > 1 || value == value.rounded()
        else {
            throw InputError(at: option, found: "\"\(text)\"", expected: "bytes, such as 4, 16K, 1.5MiB or 100MB")
        }
        return Int((value * unit).rounded())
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
