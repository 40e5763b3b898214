import Datasets
import Foundation
import Platform
import TestSupport
import Testing

@Suite struct BundledDataTests {
    @Test func `the data are found next to the program behind a link, and missed with one line`() throws {
        let scratch = try Scratch()
        let (files, top) = (FileManager.default, URL(fileURLWithPath: scratch.path).resolvingSymlinksInPath().path)
        let resources = top + "/lib/RelaxedSGD_CBundledData.resources/Resources"
        try files.createDirectory(atPath: resources, withIntermediateDirectories: true)
        for file in [top + "/lib/relaxed", resources + "/rows", top + "/rows", top + "/source-only"] {
            try Data().write(to: URL(fileURLWithPath: file))
        }
        try files.createSymbolicLink(atPath: top + "/link", withDestinationPath: "lib/relaxed")
        let programs = [top + "/link", top + "/loader"]

        #expect(try BundledData.path("rows", nextTo: programs, orIn: top) == resources + "/rows")
        #expect(try BundledData.path("rows", nextTo: programs.reversed(), orIn: top) == resources + "/rows")
        #expect(try BundledData.path("source-only", nextTo: programs, orIn: top) == top + "/source-only")
        let error = #expect(throws: InputError.self) { try BundledData.path("absent", nextTo: programs, orIn: top) }
        #expect(error?.place == resources + "/absent")
    }
}
