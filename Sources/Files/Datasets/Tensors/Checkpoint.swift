// Lists the tensors of one file, or of the shards that an index names. One thread at a time uses an instance.

internal import FoundationEssentials
package import Platform

/// A model checkpoint: a single file, an `index.json` with its shards, or a folder that contains one of these.
package final class Checkpoint {
    /// The path of the file or the index, or `standard input`, for messages.
    package let name: String
    /// The paths of all files that are read.
    package private(set) var paths: [String]
    /// The tensors of all files, in their order.
    package private(set) var tensors: [StoredTensor] = []
    /// The members of NPZ files that are not arrays of real numbers, such as strings.
    package private(set) var otherMembers: [String] = []
    package private(set) var layout = CheckpointLayout()
    /// The file, if the checkpoint is just one vector of float32; otherwise nil.
    package var vector: TensorFile? { pathOfTensor.isEmpty && open?.file.isVector == true ? open?.file : nil }

    /// The path of the shard that holds each tensor; empty if there is no index.
    private var pathOfTensor: [String: String] = [:]
    /// Only one file is open at a time, because a checkpoint may have hundreds.
    private var open: (path: String, file: TensorFile)?

    /// Opens the `given` path, or standard input for `-`.
    package init(_ given: String) throws(InputError) {
        let path = try Self.mainFile(of: given)
        let bytes = try FileBytes(path, expected: "a file of \(TensorFile.formats)")
        name = bytes.name
        paths = [path]
        if let index = Self.index(in: bytes) {
            try list(index, folder: folderName(path))
        } else {
            let file = try TensorFile(bytes, path: path)
            open = (path, file)
            tensors = file.tensors
            otherMembers = file.otherMembers
            layout.shards[0].metadata = file.metadata
        }
    }

    /// The file that has `tensor`.
    package func file(of tensor: StoredTensor) throws(InputError) -> TensorFile {
        let path = pathOfTensor[tensor.name] ?? paths[0]
        if let open, open.path == path { return open.file }
        open = nil
        let file = try TensorFile(path)
        guard file.tensors.contains(tensor) else {
            throw InputError(at: path, found: "a file that changed while it was read", expected: TextFile.untouched)
        }
        open = (path, file)
        return file
    }

    /// For a folder, returns its index or its only safetensors file. Returns any other path unchanged.
    private static func mainFile(of path: String) throws(InputError) -> String {
        guard path != "-", !path.isEmpty, let names = try? FileManager.default.contentsOfDirectory(atPath: path)
        else { return path }
        let indexFiles = names.filter { $0.hasSuffix(CheckpointLayout.indexSuffix) }
        let candidates = indexFiles.isEmpty ? names.filter { $0.hasSuffix(".safetensors") } : indexFiles
        guard candidates.count == 1 else {
            throw InputError(
                at: path,
                found: "a folder with \(candidates.count) \(indexFiles.isEmpty ? "safetensors files" : "indices")",
                expected: "a file, or a folder with one *\(CheckpointLayout.indexSuffix) or *.safetensors")
        }
        return path + (path.hasSuffix("/") ? "" : "/") + candidates[0]
    }

    /// Parses the file as an index of shards; nil if it is not one.
    private static func index(in file: FileBytes) -> ShardIndex? {
        // The limit is generous: the index files of the largest published models have about 20 MB.
        guard unsafe file.buffer.count < 100_000_000,
            unsafe file.buffer.first(where: { !" \t\r\n".utf8.contains($0) }) == UInt8(ascii: "{")
        else { return nil }
        defer { withExtendedLifetime(file) {} }
        return try? JSONDecoder().decode(ShardIndex.self, from: unsafe Data(file.buffer))
    }

    /// Opens each shard to list its tensors. Throws if the shards do not match the index.
    private func list(_ index: ShardIndex, folder: String) throws(InputError) {
        layout.shards = []
        layout.index = index.metadata
        for shard in Set(index.weightMap.values).sorted() {
            guard !shard.utf8.contains(where: "/\0".utf8.contains) else {
                throw InputError(
                    at: name, found: "the shard \"\(shard)\"", expected: "a file in the folder of the index")
            }
            let path = folder + "/" + shard
            let file = try TensorFile(path)
            for tensor in file.tensors {
                guard let other = pathOfTensor.updateValue(path, forKey: tensor.name) else { continue }
                throw InputError(
                    at: path, found: "the tensor \"\(tensor.name)\" of \(other)", expected: "each name once")
            }
            paths.append(path)
            tensors += file.tensors
            otherMembers += file.otherMembers
            layout.shards.append(.init(metadata: file.metadata, tensors: file.tensors.map(\.name)))
        }
        let absentTensors = index.weightMap.filter { pathOfTensor[$0.key] == nil }
        if let (tensor, shard) = absentTensors.min(by: <) {
            throw InputError(
                at: folder + "/" + shard, found: "no tensor \"\(tensor)\"", expected: "all that \(name) lists")
        }
        if tensors.isEmpty { throw InputError(at: name, found: "no tensors", expected: "a weight_map that names some") }
    }
}
