// Reads the input of the benchmarks. The main thread uses this code.

import Benchmarks
import Datasets
import Platform
import Reporting

extension BenchmarkRequest {
    /// The request's own numbers, or the random ones that it names; nil if it names files.
    func inputWithoutFile() throws(InputError) -> CodecInput? {
        let own: CodecInput? = input.map { .recorded($0, path: "input") }
        guard inputNames.count < 2,
            let found = own ?? CodecInput(named: inputNames.first ?? CodecInput.heavyTailed.name)
        else { return nil }
        guard tensors == nil else { throw InputError(at: "--tensors", "needs a file as --input") }
        return found
    }

    func firstInputFile() throws(InputError) -> Checkpoint {
        do { return try Checkpoint(inputNames[0]) } catch {
            guard let nearest = CodecInput.names.nearest(to: inputNames[0]) else { throw error }
            throw InputError(
                at: error.place, found: error.found, expected: error.expected + "; did you mean \(nearest)?")
        }
    }

    static func notes(onSkipped names: [String]) -> [String] {
        names.isEmpty ? [] : ["skipped \(Quantity.plural(names.count, "tensor")) without any float: \(names.abridged)"]
    }
}

/// The gradients that collectives exchange: random numbers, or the tensors of a file one after the other.
struct ExchangedGradient {
    let numbers: CodecInput
    /// The shapes of the file's tensors, and the files that are read; empty without a file.
    private(set) var shapes: [[Int]] = []
    private(set) var paths: [String] = []
    private(set) var notes: [String] = []

    init(_ request: BenchmarkRequest) throws(InputError) {
        if let found = try request.inputWithoutFile() {
            if found.isShared { try request.refuseSizes(besides: found.name) }
            numbers = found
            return
        }
        let file = try request.firstInputFile()
        try request.refuseSizes(besides: file.name)
        let (tensors, skipped) = try file.floats(matching: request.tensors)
        let count = tensors.reduce(0) { $0 + $1.count }
        try request.requireMemory(count.multiplied(by: 8), at: 4 * count, for: file.name)
        shapes = tensors.map(\.shape)
        paths = file.paths
        notes = BenchmarkRequest.notes(onSkipped: skipped)
        guard request.inputNames.count > 1 else {
            let (values, isZero) = try file.joined(tensors)
            if isZero {
                throw InputError(at: file.name, found: "only zeros", expected: "a gradient whose error can be measured")
            }
            numbers = .recorded(values, path: request.inputNames[0])
            return
        }
        for name in request.inputNames {
            if name == "-" { throw InputError(at: "--input", "needs a file for each worker, not standard input") }
            let other = try Checkpoint(name)
            _ = try Self.tensors(of: other, like: tensors, matching: request.tensors)
            paths = (paths + other.paths).distinct
        }
        let names = request.inputNames
        let pattern = request.tensors
        numbers = .byWorker(count: count, paths: names) { worker in
            let file = try Checkpoint(names[worker])
            return try file.joined(Self.tensors(of: file, like: tensors, matching: pattern)).values
        }
    }

    /// The tensors of a worker's file, in the order of the first worker's. Throws unless names and shapes agree. A file
    /// with a single tensor may give it any name.
    private static func tensors(of file: Checkpoint, like first: [StoredTensor], matching pattern: String?)
        throws(InputError) -> [StoredTensor]
    {
        let own = try file.floats(matching: pattern).tensors
        let expected = "the tensors and shapes of the first worker's file"
        guard own.count == first.count else {
            throw InputError(at: file.name, found: Quantity.plural(own.count, "tensor"), expected: expected)
        }
        let byName = Dictionary(own.map { ($0.name, $0) }) { tensor, _ in tensor }
        return try first.map { tensor throws(InputError) in
            if let found = own.count == 1 ? own[0] : byName[tensor.name], found.shape == tensor.shape { return found }
            throw InputError(
                at: file.name, found: "no \"\(tensor.name)\" of the shape \(tensor.shape)", expected: expected)
        }
    }
}
