// Writes the file of `--update-log` piece by piece. The coordinator's thread uses this code while the workers pause.

internal import HeapModule
internal import Platform

/// A CSV file with a line for each update, in the order of the versions. It replaces its target only in `commit`.
package final class UpdateLogFile: @unchecked Sendable {
    // Sendable: only the coordinator's thread uses it.

    /// The number of updates that a model had at an update's read, and just before its write.
    package typealias Versions = (read: UInt64, write: UInt64)

    /// One worker's updates of one part of the model, in their order.
    package struct Updates {
        let worker, chunk: Int
        let versions: ArraySlice<Versions>

        package init(worker: Int, chunk: Int = 0, _ versions: ArraySlice<Versions>) {
            self.worker = worker
            self.chunk = chunk
            self.versions = versions
        }
    }

    /// The memory for an update that is not written yet. An array that grows holds it twice for a moment.
    package static let bytesPerUpdate = 2 * MemoryLayout<Versions>.stride
    private static let bufferBytes = 1 << 16

    package let path: String
    private let hasChunks: Bool
    private var file: AtomicFile?
    private var isOpen = false
    private var text: [UInt8]
    /// The first error. It must not end the run, whose other results can still be saved.
    private var failure: (any Error)?

    /// Touches no file yet. With `hasChunks`, a further column names the part of the model.
    package init(path: String, hasChunks: Bool) {
        self.path = path
        self.hasChunks = hasChunks
        text = Array(("worker,readVersion,writeVersion" + (hasChunks ? ",chunk\n" : "\n")).utf8)
    }

    /// Adds updates that came after all earlier ones.
    package func append(_ lists: [Updates]) {
        /// The next update of one of the `lists`.
        struct Next: Comparable {
            let write: UInt64
            let chunk, list, index: Int

            static func < (a: Next, b: Next) -> Bool { (a.write, a.chunk, a.list) < (b.write, b.chunk, b.list) }
        }
        var heap = Heap<Next>()
        func offer(_ list: Int, at index: Int) {
            guard index < lists[list].versions.endIndex else { return }
            heap.insert(
                Next(write: lists[list].versions[index].write, chunk: lists[list].chunk, list: list, index: index))
        }
        for list in lists.indices { offer(list, at: lists[list].versions.startIndex) }
        while let next = heap.popMin() {
            add(UInt64(lists[next.list].worker), then: ",")
            add(lists[next.list].versions[next.index].read, then: ",")
            add(next.write, then: hasChunks ? "," : "\n")
            if hasChunks { add(UInt64(next.chunk), then: "\n") }
            if text.count >= Self.bufferBytes { flush() }
            offer(next.list, at: next.index + 1)
        }
    }

    /// Replaces the target with the log. Throws if any part of it could not be written.
    package func commit() throws {
        flush()
        if let failure { throw failure }
        try file.take()?.commit()
    }

    private func add(_ number: UInt64, then separator: Unicode.Scalar) {
        text += String(number).utf8
        text.append(UInt8(ascii: separator))
    }

    private func flush() {
        defer { text.removeAll(keepingCapacity: true) }
        guard failure == nil else { return }
        do {
            if !isOpen { file = try AtomicFile(replacing: path, option: "\(Setting.updateLog)") }
            isOpen = true
            try unsafe file?.write(text.span.bytes)
        } catch {
            failure = error
        }
    }
}
