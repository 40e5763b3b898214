// Reads the input of the benchmarks. The main thread uses this code.

import Benchmarks
import Compression
import Datasets
import FoundationEssentials
import Glibc
import Platform
import Reporting

extension BenchmarkRequest {
    /// The request's own numbers, or the random ones that it names; nil if it names files.
    func inputWithoutFile() throws(InputError) -> CodecInput? {
        let given: CodecInput? = input.map { .recorded($0, path: "input") }
        guard inputNames.count < 2,
            let numbers = given ?? CodecInput(named: inputNames.first ?? CodecInput.heavyTailed.name)
        else { return nil }
        guard tensors == nil else { throw InputError(at: "--tensors", "needs a file as --input") }
        return numbers
    }

    static func inputFile(_ name: String) throws(InputError) -> Checkpoint {
        do { return try Checkpoint(name) } catch {
            guard let nearest = CodecInput.names.nearest(to: name) else { throw error }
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
    /// The number of different gradients that files hold.
    private(set) var fileCount = 0
    /// `fp16` or `bf16`, if the gradient is stored in that format.
    private(set) var halfFormat: String?

    /// The share of the elements that must have a 16-bit format. Mixed precision keeps a few tensors in float32.
    private static let leastShareIn16Bits = 0.95

    init(_ request: BenchmarkRequest) throws(InputError) {
        if let given = request.gradients {
            (numbers, shapes) = given
            return
        }
        if let input = try request.inputWithoutFile() {
            // Only random numbers can have any size.
            if input.isShared { try request.refuseSizes(besides: input.name) }
            numbers = request.input.map { CodecInput(ofOneWorker: $0, path: input.name) } ?? input
            return
        }
        let names = request.inputNames.flatMap(Self.files)
        let file = try BenchmarkRequest.inputFile(names[0])
        try request.refuseSizes(besides: file.name)
        let (tensors, skipped) = try file.floats(matching: request.tensors)
        let count = tensors.reduce(0) { $0 + $1.count }
        // Require room for two copies of the gradient, at 4 bytes per float.
        try request.requireMemory(count.multiplied(by: 8), at: 4 * count, for: file.name)
        shapes = tensors.map(\.shape)
        paths = file.paths
        notes = BenchmarkRequest.notes(onSkipped: skipped)
        fileCount = names.count
        for (type, codec) in [("F16", "fp16"), ("BF16", "bf16")] {
            let stored = tensors.filter { $0.type == TensorType(type) }.reduce(0) { $0 + $1.count }
            if Double(stored) >= Self.leastShareIn16Bits * Double(count) { halfFormat = codec }
        }
        guard names.count > 1 else {
            let (values, isZero) = try file.joined(tensors)
            if isZero {
                throw InputError(at: file.name, found: "only zeros", expected: "a gradient whose error can be measured")
            }
            numbers = CodecInput(ofOneWorker: values, path: names[0])
            return
        }
        // Each worker has a file. Check the shapes of all files now, but read their values only on demand.
        for name in names {
            if name == "-" { throw InputError(at: "--input", "needs a file for each worker, not standard input") }
            let other = try Checkpoint(name)
            _ = try Self.tensors(of: other, like: tensors, matching: request.tensors)
            paths = (paths + other.paths).distinct
        }
        let pattern = request.tensors
        numbers = .byWorker(count: count, paths: names) { worker in
            let file = try Checkpoint(names[worker])
            return try file.joined(Self.tensors(of: file, like: tensors, matching: pattern)).values
        }
    }

    /// Whether the gradient already has the codec's format.
    func isStored(as codec: CodecConfiguration) -> Bool { halfFormat != nil && codec.tree?.name == halfFormat }

    /// Says which files the workers get, unless there is one for each.
    func notes(onWorkers counts: [Int]) -> [String] {
        guard fileCount > 1 else { return [] }
        let more = counts.filter { $0 > fileCount }.map(String.init)
        let fewer = counts.filter { $0 < fileCount }.map(String.init)
        return [
            more.isEmpty ? nil : "\(more.listed("and")) workers reuse the \(fileCount) files in turn",
            fewer.isEmpty
                ? nil : "with N = \(fewer.listed("and")), only the first N of the \(fileCount) files are used",
        ].compactMap(\.self)
    }

    /// The files of a folder or of a pattern such as `w/*.npz`, with `9` before `10`. Any other name stands for itself,
    /// and so does the folder of one checkpoint.
    private static func files(of name: String) -> [String] {
        let exists = FileManager.default.fileExists(atPath: name)
        let folder = exists ? name : folderName(name)
        guard name != "-", let entries = try? FileManager.default.contentsOfDirectory(atPath: folder) else {
            return [name]
        }
        func matches(_ pattern: String) -> [String] { entries.filter { unsafe fnmatch(pattern, $0, FNM_PERIOD) == 0 } }
        let isCheckpoint = !matches("*" + CheckpointLayout.indexSuffix).isEmpty || matches("*.safetensors").count == 1
        if exists && isCheckpoint { return [name] }
        let fileNames = (exists ? ["*.npz", "*.npy", "*.safetensors", "*.f32"] : [baseName(name)]).flatMap(matches)
        let prefix = folder.last == "/" ? folder : folder + "/"
        return fileNames.isEmpty ? [name] : fileNames.sorted { ($0.count, $0) < ($1.count, $1) }.map { prefix + $0 }
    }

    /// The tensors of a worker's file, in the order of the first worker's. Throws unless names and shapes agree. A file
    /// with a single tensor may give it any name.
    private static func tensors(of file: Checkpoint, like first: [StoredTensor], matching pattern: String?)
        throws(InputError) -> [StoredTensor]
    {
        let stored = try file.floats(matching: pattern).tensors
        let expected = "the tensors and shapes of the first worker's file"
        guard stored.count == first.count else {
            throw InputError(at: file.name, found: Quantity.plural(stored.count, "tensor"), expected: expected)
        }
        let byName = Dictionary(stored.map { ($0.name, $0) }) { tensor, _ in tensor }
        return try first.map { tensor throws(InputError) in
            if let match = stored.count == 1 ? stored[0] : byName[tensor.name], match.shape == tensor.shape {
                return match
            }
            throw InputError(
                at: file.name, found: "no \"\(tensor.name)\" of the shape \(tensor.shape)", expected: expected)
        }
    }
}
