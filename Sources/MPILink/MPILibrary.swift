// Finds and loads the library of MPI that belongs to the launcher. One thread at a time uses it.

import CBundledData
import CMPI
import FoundationEssentials
import Glibc
import Platform

enum MPILibrary {
    private static let variable = "RELAXED_MPI_LIBRARY"
    /// Each kind with a variable that only its launcher sets.
    private static let kinds: [(kind: cmpi_kind, name: String, sign: String, files: [String])] = [
        (CMPI_OPEN_MPI, "Open MPI", "OMPI_COMM_WORLD_SIZE", ["libmpi.so.40"]),
        (CMPI_MPICH, "MPICH", "MPI_LOCALNRANKS", ["libmpi.so.12", "libmpich.so.12"]),
    ]

    static func load() throws(InputError) {
        let environment = ProcessInfo.processInfo.environment
        let wanted = kinds.first { environment[$0.sign] != nil }.map { [$0] } ?? kinds
        let (names, files) = (wanted.map(\.name).joined(separator: " or "), wanted.flatMap(\.files))
        let named = environment[variable].flatMap { $0.isEmpty ? nil : [$0] }
        let loaded = files.filter { unsafe dlopen($0, RTLD_NOW | RTLD_NOLOAD) != nil }
        var reason: String?
        for path in named ?? loaded + near(files) + files {
            guard let library = unsafe dlopen(path, RTLD_NOW | RTLD_GLOBAL) else {
                let text = unsafe String(cString: dlerror())
                if named != nil || !text.hasPrefix(path + ": cannot open") { reason = reason ?? text }
                continue
            }
            if wanted.map(\.kind).contains(unsafe cmpi_adopt(library)) { return }
            throw InputError(
                at: named == nil ? "MPI" : variable, found: "\(path), a library of another kind",
                expected: "the launcher's \(names)")
        }
        if let reason {
            throw InputError(
                at: named == nil ? "MPI" : variable,
                "cannot be loaded (\(reason))"
                    + (named == nil ? "; install the wheel, which uses this machine's C library" : ""))
        }
        throw InputError(
            at: "--clock mpi", "needs \(names): apt install openmpi-bin, or pip install mpich, or set \(variable)")
    }

    /// The files of these names in the launcher's installation, and then in the Python environment that has this code.
    private static func near(_ files: [String]) -> [String] {
        let own = unsafe relaxed_code_path().map { unsafe String(cString: $0) } ?? ""
        var folders: [String] = []
        if let launcher = Launcher.path?.split(separator: "/") {
            let prefix = launcher.dropLast(2).map { "/" + $0 }.joined()
            folders = ["lib", "lib64", "lib/x86_64-linux-gnu", "lib/aarch64-linux-gnu"].map { prefix + "/" + $0 }
        }
        if let range = own.ranges(of: "/python3.").last { folders.append(String(own[..<range.lowerBound])) }
        return folders.flatMap { folder in files.map { folder + "/" + $0 } }.filter(FileManager.default.fileExists)
    }
}
