// Keeps the finished model that an unfinished one replaces. The main thread uses this code.

internal import FoundationEssentials
internal import Glibc
internal import Objectives
internal import Platform

/// The copy of a finished model, next to the file of `--model-out`.
package enum FinishedModel {
    static func path(beside path: String) -> String { path + ".finished" }

    /// Copies the model at `path` to `PATH.finished`, unless it comes from an interrupted or diverged run. Returns the
    /// path of the last finished model; nil if there is none.
    package static func keep(_ path: String) throws -> String? {
        guard SavedModel.isModel(path) else { return nil }
        let copy = Self.path(beside: path)
        let files = FileManager.default
        let hasCopy = files.fileExists(atPath: copy)
        do {
            if try SavedModel(contentsOf: path).history?.unfinished != nil { return hasCopy ? copy : nil }
        } catch {
            // The model is unreadable. It or the copy may be the last finished model, so neither may be replaced.
            if hasCopy { throw error }
        }
        let source = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        unsafe unlink(copy)
        // A hard link takes no time and no space, but not every file system has them.
        if unsafe link(source, copy) != 0, (try? files.copyItem(atPath: source, toPath: copy)) == nil {
            throw InputError(at: copy, "cannot be written, so the finished model stays in \(path)")
        }
        return copy
    }
}
