// Reads `--input` for the benchmarks. The main thread uses this code.

import Benchmarks
import CommandOptions
import Datasets
import Platform
import Reporting

extension GivenOptions {
    /// The random numbers that `--input` names; nil if it names a file.
    func randomInput() throws(InputError) -> CodecInput? {
        guard let random = CodecInput(named: self.input ?? CodecInput.heavyTailed.name) else { return nil }
        guard self.tensors == nil else {
            throw InputError(at: "\(Options.sweep.tensors)", "needs a file as \(Options.sweep.input)")
        }
        return random
    }

    func inputFile() throws(InputError) -> Checkpoint {
        let path = self.input ?? ""
        do { return try Checkpoint(path) } catch {
            guard let nearest = CodecInput.names.nearest(to: path) else { throw error }
            throw InputError(
                at: error.place, found: error.found, expected: error.expected + "; did you mean \(nearest)?")
        }
    }
}

/// The gradient that collectives exchange: random numbers, or the tensors of a file one after the other.
struct ExchangedGradient {
    let numbers: CodecInput
    /// The shapes of the file's tensors, and the files that were read; empty for random numbers.
    private(set) var shapes: [[Int]] = []
    private(set) var paths: [String] = []
    private(set) var notes: [String] = []

    init(_ given: GivenOptions) throws {
        if let random = try given.randomInput() {
            numbers = random
            return
        }
        let file = try given.inputFile()
        let sweep = Options.sweep
        if let size = [sweep.b.facts, sweep.e.facts, sweep.f.facts].first(where: given.has) {
            throw InputError(at: "\(size)", "cannot be used with \(file.name), whose tensors have their own sizes")
        }
        let (tensors, skipped) = try file.floats(matching: given.tensors)
        let count = tensors.reduce(0) { $0 + $1.count }
        try BenchHarness.requireMemory(count.multiplied(by: 8), at: 4 * count, for: file.name)
        var values: [Float] = []
        values.reserveCapacity(count)
        for tensor in tensors { values += try file.file(of: tensor).values(of: tensor) }
        guard values.contains(where: { $0 != 0 }) else {
            throw InputError(at: file.name, found: "only zeros", expected: "a gradient whose error can be measured")
        }
        numbers = .recorded(values, path: given.input ?? "")
        shapes = tensors.map(\.shape)
        paths = file.paths
        if !skipped.isEmpty {
            notes = ["skipped \(Quantity.plural(skipped.count, "tensor")) without any float: \(skipped.abridged)"]
        }
    }
}
